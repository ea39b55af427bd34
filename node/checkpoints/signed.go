package checkpoints

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// openMemory opens a signing history. If it is damaged, the error says how to continue without
// it. The advice keeps the chain: this node may have the last copy.
func openMemory(dir, name string, fsys atomicfile.FS) (*signing.Memory, error) {
	m, err := signing.OpenMemory(filepath.Join(dir, name), fsys)
	if errors.Is(err, signing.ErrDamaged) {
		then := "the node then continues to sign"
		if name == cosignMemory {
			then = "the node then cosigns with new keys once the other voters have confirmed them, which takes more than half of all voters; " +
				"if there are too few other voters, stop the node and run `exonode cluster recover` on its data directory"
		}
		err = fmt.Errorf("%w; move only that file away and restart the node: %s", err, then)
	}
	return m, err
}

// Signed returns how many entries of a log a stopped node knows to be committed. It reads this
// from the node's signing history: the node only signs, and only keeps, checkpoints of entries
// that it has applied.
func Signed(dir string, fsys atomicfile.FS, origin string) (size uint64, err error) {
	fsys = atomicfile.OrOS(fsys)
	for _, name := range []string{logMemory, cosignMemory} {
		m, err := openMemory(dir, name, fsys)
		if err != nil {
			return 0, err
		}
		head, _ := m.Last(origin)
		size = max(size, head.Size)
	}
	b, err := fsys.ReadFile(filepath.Join(dir, finalFile))
	if errors.Is(err, fs.ErrNotExist) {
		return size, nil
	}
	if err != nil {
		return 0, err
	}
	// Ignore an unreadable checkpoint, as the node does when it starts.
	if note, err := checkpoint.ParseNote(b); err == nil && note.Checkpoint.Origin == origin {
		size = max(size, note.Checkpoint.Size)
	}
	return size, nil
}

// Committed returns the trees that this node has last signed, and the final one that its previous run has saved, largest
// first. It had applied all their entries. Call it before Run.
func (s *Service) Committed() []signing.Head {
	trees := slices.Concat(s.own.memory.Heads(), s.logged.Heads(), SignedTrees(s.cfg.Signed, s.cfg.FS))
	slices.SortFunc(trees, func(a, b signing.Head) int { return cmp.Compare(b.Size, a.Size) })
	return slices.Compact(trees)
}

// SignedTrees returns the newest final tree that a stopped node has saved, and the last tree of that log
// that it has cosigned. It leaves out what it can't read.
func SignedTrees(dir string, fsys atomicfile.FS) []signing.Head {
	b, err := fsys.ReadFile(filepath.Join(dir, finalFile))
	if err != nil {
		return nil
	}
	note, err := checkpoint.ParseNote(b)
	if err != nil {
		return nil
	}
	trees := []signing.Head{{Size: note.Checkpoint.Size, Root: note.Checkpoint.Root}}
	if m, err := openMemory(dir, cosignMemory, fsys); err == nil {
		if head, ok := m.Last(note.Checkpoint.Origin); ok {
			trees = append(trees, head)
		}
	}
	return trees
}
