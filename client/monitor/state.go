package monitor

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/evidence"
	"github.com/exonode/exonode/chain/follow"
	"github.com/exonode/exonode/chain/tally"
)

// Files in a state directory.
//
// The state file contains the last verified checkpoints: that of the log's current tree, and those
// of trees that recoveries left behind. The hashes of each tree are stored in one file per tile
// level, one after the other. They take 32 bytes per entry. With them, the monitor can prove what
// the log showed earlier, even if the log no longer serves it.
//
// Hash files are only appended to. Data beyond the size in the state file is ignored. If two trees
// differ from some point on, the hashes of the later one continue in files of the next generation,
// and the common part is stored once.
const (
	stateName = "state.json"
	// Version 1 had a single tree with one generation. It can still be read.
	stateVersion = 2
	// newSuffix ends the name of a file that is being written.
	newSuffix = ".new"
)

func hashesName(generation uint64, level int) string {
	return fmt.Sprintf("hashes-%d.%d", generation, level)
}

// state is a verified tree. It is immutable.
type state struct {
	note *checkpoint.Note
	tree *chain.Tree
	// tip is the last header, if the leaves are headers of a chain.
	tip    evidence.Tip
	epochs []epochStart
	// generations locate the tree's hashes. The first one starts at 0.
	generations []generation
	// tallies has the counts of the tree, or is nil.
	tallies *tally.Checker
}

// generation identifies the files with the hashes of a tree, from a size up to the start of the
// next generation.
type generation struct {
	Number uint64 `json:"number"`
	Start  uint64 `json:"start"`
}

// first returns the index of the generation's first hash in a level.
func (g generation) first(level int) uint64 { return g.Start >> (chain.TileHeight * level) }

// epochStart is the start of an epoch of the chain.
type epochStart struct {
	Epoch uint64 `json:"epoch"`
	Start uint64 `json:"start"`
	// Before is the encoded previous header, which shows where the previous epoch ended. It is nil
	// if Start is 0.
	Before []byte `json:"before,omitempty"`
}

func (s *state) size() uint64 { return s.note.Checkpoint.Size }

// headers reports whether the leaves are headers of a chain.
func (s *state) headers() bool {
	_, _, ok := evidence.Chain(s.note.Checkpoint.Origin)
	return ok
}

// stateFile is the stored form of a state, without its tree.
type stateFile struct {
	Note   string       `json:"note"`
	Tip    evidence.Tip `json:"tip"`
	Epochs []epochStart `json:"epochs"`
	// Generation is the number of the first generation.
	Generation  uint64       `json:"generation"`
	Generations []generation `json:"generations,omitempty"` // the others
	// Behind are the trees that recoveries left behind. It is empty in these themselves.
	Behind []stateFile `json:"behind,omitempty"`
	// Tallies is absent from the files of older monitors.
	Tallies *tally.Checker `json:"tallies,omitempty"`
}

type versioned struct {
	Version int             `json:"version"`
	State   json.RawMessage `json:"state"`
	// Digest is the SHA-256 leaf hash of State. It detects damage to the file.
	Digest chain.Hash `json:"digest"`
}

// encodeState encodes one or more states. The first one is the log's current tree.
func encodeState(states []*state) ([]byte, error) {
	var files []stateFile
	for _, s := range states {
		files = append(files, stateFile{string(s.note.Bytes()), s.tip, s.epochs, s.generations[0].Number, s.generations[1:], nil, s.tallies})
	}
	files[0].Behind = files[1:]
	inner, err := json.Marshal(files[0])
	if err != nil {
		return nil, err
	}
	return json.Marshal(versioned{stateVersion, inner, chain.LeafHash(inner)})
}

// decodeState decodes the result of encodeState. The states don't contain their trees yet.
func decodeState(b []byte) ([]*state, error) {
	var v versioned
	if err := json.Unmarshal(b, &v); err != nil {
		return nil, err
	}
	if v.Version != 1 && v.Version != stateVersion {
		return nil, fmt.Errorf("version %d, want %d", v.Version, stateVersion)
	}
	if chain.LeafHash(v.State) != v.Digest {
		return nil, errors.New("its content does not match its digest")
	}
	var present stateFile
	if err := json.Unmarshal(v.State, &present); err != nil {
		return nil, err
	}
	var states []*state
	for _, f := range append([]stateFile{present}, present.Behind...) {
		note, err := checkpoint.ParseNote([]byte(f.Note))
		if err != nil {
			return nil, err
		}
		s := &state{note: note, tip: f.Tip, epochs: f.Epochs, generations: append([]generation{{Number: f.Generation}}, f.Generations...)}
		s.tallies = f.Tallies
		if s.headers() && (f.Tip.Size != s.size() || s.size() > 0 && len(f.Epochs) == 0) {
			return nil, fmt.Errorf("the last header is entry %d of %d", f.Tip.Size, note.Checkpoint.Size)
		}
		states = append(states, s)
	}
	return states, nil
}

// store stores the states in a directory.
type store struct{ fs FS }

// hashes reads the tiles of a verified tree.
type hashes struct {
	store       store
	generations []generation
}

func (s store) hashes(of *state) hashes { return hashes{s, of.generations} }

// tree returns a verified tree for comparisons, using the hashes on disk.
func (s store) tree(of *state) *follow.Tree {
	t := &follow.Tree{Note: of.note, Tiles: s.hashes(of), Mismatch: errHashes}
	for _, e := range of.epochs {
		if e.Start > 0 {
			t.Ends = append(t.Ends, evidence.Leaf{Index: e.Start - 1, Entry: e.Before})
		}
	}
	return t
}

var errHashes = fmt.Errorf("%w: the hashes on disk do not match the verified tree", ErrState)

// stateError returns an error of the state directory, or nil if err is nil.
func stateError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("monitor: %w: %w", ErrState, err)
}

// ReadTile implements chain.TileReader.
func (h hashes) ReadTile(level int, index uint64, width int) ([]byte, error) {
	const size = uint64(len(chain.Hash{}))
	b := make([]byte, uint64(width)*size)
	start := index * chain.TileWidth
	end := start + uint64(width)
	for _, g := range slices.Backward(h.generations) {
		first := g.first(level)
		from := max(start, first)
		if from >= end {
			continue
		}
		if err := h.store.fs.ReadAt(hashesName(g.Number, level), b[(from-start)*size:(end-start)*size], int64((from-first)*size)); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrState, err)
		}
		end = from
	}
	return b, nil
}

// load returns the states, or none if the directory is new.
func (s store) load() ([]*state, error) {
	b, err := s.fs.ReadFile(stateName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, stateError(err)
	}
	states, err := decodeState(b)
	if err != nil {
		return nil, fmt.Errorf("monitor: %w: %s is damaged: %w", ErrState, stateName, err)
	}
	// The file may come from a rename before a crash, without a sync of the directory. Sync it
	// before relying on the file.
	if err := s.fs.SyncDir(); err != nil {
		return nil, stateError(err)
	}
	for _, st := range states {
		if st.tree, err = chain.OpenTree(st.size(), s.hashes(st)); err != nil {
			return nil, fmt.Errorf("monitor: %w: the hashes: %w", ErrState, err)
		}
		if root := st.tree.Root(); root != st.note.Checkpoint.Root {
			return nil, fmt.Errorf("monitor: %w: the hashes have root %v, but the verified root is %v", ErrState, root, st.note.Checkpoint.Root)
		}
	}
	return states, nil
}

// save stores the states for load. Their hashes must already be synced.
//
// The commit point is the sync of the directory. After a crash before it, the directory contains
// either the old or the new states, and the hashes of both.
func (s store) save(states []*state) error {
	b, err := encodeState(states)
	if err == nil {
		err = s.replace(stateName, b)
	}
	return stateError(err)
}

// each calls f with each complete file whose name starts with prefix. An error of f means that the
// file is damaged.
func (s store) each(prefix string, f func(name string, b []byte) error) error {
	names, err := s.fs.List()
	if err != nil {
		return stateError(err)
	}
	for _, name := range names {
		if !strings.HasPrefix(name, prefix) || strings.HasSuffix(name, newSuffix) {
			continue
		}
		b, err := s.fs.ReadFile(name)
		if err != nil {
			return stateError(err)
		}
		if err := f(name, b); err != nil {
			return fmt.Errorf("monitor: %w: %s is damaged: %w", ErrState, name, err)
		}
	}
	return nil
}

// replace replaces a file atomically: after a crash, it has either the old or the new content.
func (s store) replace(name string, b []byte) error {
	if err := s.fs.WriteFile(name+newSuffix, b); err != nil {
		return err
	}
	if err := s.fs.Rename(name+newSuffix, name); err != nil {
		return err
	}
	return s.fs.SyncDir()
}

// grower appends leaves to a tree, and their hashes to its files.
type grower struct {
	store      store
	generation uint64
	tree       *chain.Tree
	// levels are the hashes that aren't written yet, with their positions.
	levels [chain.TileLevels]struct {
		pending []byte
		offset  int64
		// done is how much of the level's partial tile is already in pending or in the file.
		done int
	}
	err error
}

// writeAt is the number of bytes of hashes per write.
const writeAt = 1 << 20

func (s store) grow(from *state) *grower {
	last := from.generations[len(from.generations)-1]
	g := &grower{store: s, generation: last.Number, tree: from.tree.Clone()}
	for level := range g.levels {
		n := from.tree.Size() >> (chain.TileHeight * level)
		g.levels[level].offset = int64(n-last.first(level)) * int64(len(chain.Hash{}))
		g.levels[level].done = int(n%chain.TileWidth) * len(chain.Hash{})
	}
	return g
}

func (g *grower) add(entry []byte) error {
	g.tree.Append(entry, func(level int, _ uint64, tile []byte) {
		l := &g.levels[level]
		l.pending = append(l.pending, tile[l.done:]...)
		l.done = 0
		if len(l.pending) >= writeAt {
			g.write(level)
		}
	})
	if g.err != nil {
		return fmt.Errorf("%w: %w", ErrState, g.err)
	}
	return nil
}

func (g *grower) write(level int) {
	l := &g.levels[level]
	if len(l.pending) == 0 || g.err != nil {
		return
	}
	g.err = g.store.fs.WriteAt(hashesName(g.generation, level), l.pending, l.offset)
	l.offset += int64(len(l.pending))
	l.pending = l.pending[:0]
}

// flush writes and syncs all hashes. New files are only durable after a sync of their directory,
// which save does before the state refers to them. After a crash in between, the old state is still
// valid, since it doesn't need them.
func (g *grower) flush() error {
	for level := range g.levels {
		l := &g.levels[level]
		if _, partial := g.tree.Partial(level); len(partial) > l.done {
			l.pending = append(l.pending, partial[l.done:]...)
			l.done = len(partial)
		}
		g.write(level)
		if g.err == nil && l.offset > 0 {
			g.err = g.store.fs.Sync(hashesName(g.generation, level))
		}
	}
	if g.err == nil {
		g.err = g.store.fs.SyncDir()
	}
	return stateError(g.err)
}
