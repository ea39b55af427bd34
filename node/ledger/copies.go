package ledger

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// A peer's copy of an entry counts only if its links lead to a *known hash*: a later one that this node
// has itself. If a whole segment is lost, that hash is far away. The *walk* there keeps only the first
// entries, and a hash every now and then. These *marks* are the known hashes of later walks.

const (
	// A walk leaves a mark after this many entries or bytes.
	markEntries = 512
	markBytes   = 1 << 20
	// copyBytes is roughly how much memory copies may take.
	copyBytes = 8 << 20
)

// These names are part of the chain's format.
const (
	systemWorkspace = "system"
	escalateKind    = "governance.escalate"
)

var (
	errNoCopy = errors.New("no peer has supplied a good copy")
	// errLacking means that a peer has an entry without its envelope.
	errLacking = errors.New("its copy lacks the envelope, and this node's chain has no redaction of it")
)

// entryCopy is a peer's entry, without tiles. It is immutable.
type entryCopy struct {
	entry    segments.Entry
	previous chain.Hash
	// redactable is the part that a redaction would erase, or Header if there is none.
	redactable segments.Part
}

// copies has the results of walks.
type copies struct {
	entries map[uint64]*entryCopy
	bytes   int
	// marks has, for some sequences, the hash of the previous entry.
	marks map[uint64]chain.Hash
}

func (g *damageState) copyOf(seq uint64) *entryCopy {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.copies.entries[seq]
}

// hashBefore returns the hash of entry seq-1, if a walk has left it.
func (g *damageState) hashBefore(seq uint64) (chain.Hash, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if c := g.copies.entries[seq]; c != nil {
		return c.previous, true
	}
	hash, ok := g.copies.marks[seq]
	return hash, ok
}

// keep stores the results of a walk, unless the segments were cut since it began.
func (g *damageState) keep(w *walk, cuts uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if cuts != g.cuts {
		return
	}
	c := &g.copies
	if c.entries == nil || c.bytes > copyBytes {
		c.entries = make(map[uint64]*entryCopy)
		c.bytes = 0
	}
	for i, e := range w.kept {
		c.entries[w.from+uint64(i)] = e
	}
	c.bytes += w.keptBytes
	if c.marks == nil {
		c.marks = make(map[uint64]chain.Hash)
	}
	maps.Copy(c.marks, w.marks)
}

// fetch returns a checked copy of an entry that has the needed part.
func (u supplier) fetch(ctx context.Context, seq uint64, need segments.Part) (*entryCopy, error) {
	g := &u.store.damage
	h := u.healer
	if c := g.copyOf(seq); c != nil && c.entry[need] != nil {
		return c, nil
	}
	peers := h.Peers()
	cuts := g.cutCount()
	if u.store.Archives(seq) {
		peers = append(slices.Clip(peers), u.store.FromArchive)
	}
	if len(peers) == 0 {
		return nil, fmt.Errorf("%w: this node knows no other", errNoCopy)
	}
	to, want, err := u.nextKnownHash(ctx, seq, markEntries)
	if err == nil && to == 0 {
		select {
		case h.walking <- struct{}{}:
			defer func() { <-h.walking }()
			to, want, err = u.nextKnownHash(ctx, seq, u.view.meta.Head.Size)
		case <-ctx.Done():
			err = fmt.Errorf("%w in time", errNoCopy)
		}
	}
	if err != nil {
		return nil, err
	}
	// A walk that mixes peers doesn't show which of them lied. So each peer may begin one.
	turn := int(h.turn.Load())
	for i := range peers {
		w := walk{span: span{seq, to}, need: need, next: seq, marked: seq, peer: turn + i, marks: map[uint64]chain.Hash{}}
		err = w.run(ctx, peers)
		if err == nil && w.hash == want {
			h.turn.Store(uint32(w.peer % len(peers)))
			g.keep(&w, cuts)
			return w.kept[0], nil
		}
		if err == nil {
			err = fmt.Errorf("entry %d does not link to this node's chain", to-1)
		}
		if w.next == seq || ctx.Err() != nil {
			break
		}
	}
	return nil, fmt.Errorf("%w: %w", errNoCopy, err)
}

// nextKnownHash returns the first sequence after seq that links to a known hash, and that hash. It returns
// 0 if there is none within reach entries.
func (u supplier) nextKnownHash(ctx context.Context, seq, reach uint64) (uint64, chain.Hash, error) {
	for to := seq + 1; to-seq <= reach; to++ {
		if to == u.view.meta.Head.Size {
			return to, u.view.meta.Head.Hash, nil
		}
		if hash, ok := u.store.damage.hashBefore(to); ok {
			return to, hash, nil
		}
		b, err := u.store.files.Waiting(ctx).Part(to, segments.Header)
		if err == nil {
			h, err := decodeHeader(to, b)
			return to, h.Previous, err
		}
		if !errors.As(err, new(*segments.DamageError)) {
			return 0, chain.Hash{}, err
		}
		if ctx.Err() != nil {
			return 0, chain.Hash{}, fmt.Errorf("%w in time", errNoCopy)
		}
	}
	return 0, chain.Hash{}, nil
}

// walk follows the links of peers' entries through a span. Its results count only if it ends with the
// known hash.
type walk struct {
	span
	// need is the part that the first entry must have.
	need segments.Part
	peer int
	// next is the entry to fetch, and hash that of the previous one.
	next uint64
	hash chain.Hash
	// kept has the entries up to the first mark.
	kept      []*entryCopy
	keptBytes int
	marks     map[uint64]chain.Hash
	// marked is the newest mark, and bytes the size of the entries since.
	marked uint64
	bytes  int
}

// run fetches the entries. If a peer fails, the next one continues, since each may have damage of its own.
func (w *walk) run(ctx context.Context, peers []Peer) error {
	var failures []error
	for ; ; w.peer++ {
		before := w.next
		err := w.ask(ctx, peers[w.peer%len(peers)])
		if w.next == w.to {
			return nil
		}
		if w.next > before {
			failures = nil
		}
		failures = append(failures, err)
		if len(failures) == len(peers) || ctx.Err() != nil {
			if slices.Contains(failures, errLacking) {
				return errLacking
			}
			// The text only: a peer's timeout must not look like the end of the caller's context.
			return fmt.Errorf("entry %d: %v", w.next, err)
		}
	}
}

// ask continues the walk with one peer.
func (w *walk) ask(ctx context.Context, peer Peer) error {
	for r, err := range peer(ctx, w.next, w.to) {
		if err == nil {
			err = w.add(r)
		}
		if err != nil || w.next == w.to {
			return err
		}
	}
	return errors.New("the peer does not have it")
}

func (w *walk) add(r chain.Record) error {
	r.Sequence = w.next
	keep := len(w.marks) == 0
	size := recordSize(&r)
	var e chain.Entry
	var err error
	if keep {
		e, err = r.Check()
	} else {
		e.Hash = chain.HeaderHash(r.Header)
		err = e.Header.UnmarshalBinary(r.Header)
	}
	h := &e.Header
	linked := w.next == w.from || h.Previous == w.hash
	switch {
	case err != nil:
		return err
	case h.Sequence != w.next || !linked:
		return errors.New("it does not link to the previous entry")
	case keep:
		c := &entryCopy{entry: segments.Entry{slices.Clone(r.Header), slices.Clone(r.Envelope), slices.Clone(r.Beside)}, previous: h.Previous}
		if w.next == w.from && c.entry[w.need] == nil {
			return errLacking
		}
		if h.Workspace != systemWorkspace {
			c.redactable = segments.Envelope
		} else if h.Kind == escalateKind {
			c.redactable = segments.Beside
		}
		w.kept = append(w.kept, c)
		w.keptBytes += size
	}
	w.next++
	w.hash = e.Hash
	w.bytes += size
	if w.next-w.marked == markEntries || w.bytes >= markBytes {
		w.marks[w.next] = w.hash
		w.marked = w.next
		w.bytes = 0
	}
	return nil
}
