package checkpoints

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/fsm/verifier"
)

// History is what a chain says about its log: its keys, voters and checkpoints. One pass over the chain gathers it, and any
// number of policies can then follow it. A caller that verifies the chain anyway passes the entries to Add. Otherwise, the
// History reads and verifies the chain when it is first needed.
//
// It reads the chain once more only if that records a checkpoint long after the checkpoint's last entry. It is not safe for
// concurrent use.
type History struct {
	open   func() (source chain.Source, done func(), err error)
	beside []*checkpoint.Note
	// wanted has the sizes whose state is known to be needed before the pass reaches them.
	wanted map[uint64]bool
	// window is how many of the newest trees a pass keeps at least.
	window int
	folded *folded
}

// treeWindow is ample, since a cluster records a checkpoint as soon as it is final.
const treeWindow = 1 << 17

// NewHistory returns the history of a chain. open starts a pass over it, and done ends the pass. The source may be a
// [*verifier.Part]. beside has the checkpoints that came with the chain.
func NewHistory(open func() (source chain.Source, done func(), err error), beside ...*checkpoint.Note) *History {
	h := &History{open: open, beside: beside, wanted: make(map[uint64]bool), window: treeWindow, folded: newFolded()}
	for _, note := range beside {
		h.Want(note.Checkpoint.Size)
	}
	return h
}

// Beside returns the checkpoints that came with the chain.
func (h *History) Beside() []*checkpoint.Note { return h.beside }

// Want asks for the root at a size. Call it before the first Add or Follow.
func (h *History) Want(size uint64) { h.wanted[size] = true }

// Root returns the root at a size that Want has named. It is zero unless the pass has reached that size.
func (h *History) Root(size uint64) chain.Hash { return h.folded.states[size].root }

// Size returns the number of entries in the chain.
func (h *History) Size() (uint64, error) {
	if h.folded.entries > 0 {
		return h.folded.entries, nil
	}
	source, done, err := h.open()
	if err != nil {
		return 0, err
	}
	defer done()
	return source.Size(), nil
}

// Add takes the next entry of a chain that begins with entry 0, as [verifier.Observer.After] gets it. Discard the History
// unless the whole chain turns out to be valid.
func (h *History) Add(e *chain.Entry, state verifier.State) {
	h.add(e, state, h.folded.tree.with(e.Leaf))
}

// add takes the next entry, with the state and the tree after it.
func (h *History) add(e *chain.Entry, state verifier.State, tree *peak) {
	c := h.folded
	header := &e.Header
	c.entries = header.Sequence + 1
	c.time = header.Time
	c.tree = tree
	if len(c.newer) == h.window {
		c.older, c.newer = c.newer, c.older[:0]
	}
	now := point{c.entries, c.time, tree}
	c.newer = append(c.newer, now)
	if header.Workspace == catalog.SystemWorkspace { // no other entry changes the signers
		c.noteSigners(state.View())
		c.noteCheckpoint(e)
	}
	if h.wanted[c.entries] {
		c.keep(now)
	}
}

// complete reads the chain, unless the History has all that Follow needs.
func (h *History) complete(ctx context.Context, progress func(chain.Progress)) error {
	if h.folded.entries == 0 {
		if err := h.read(ctx, progress); err != nil {
			return err
		}
	}
	if len(h.folded.missed) == 0 {
		return nil
	}
	for _, size := range h.folded.missed {
		h.Want(size)
	}
	return h.read(ctx, progress)
}

// read verifies the chain, or a part of one, and replaces what earlier passes have gathered.
func (h *History) read(ctx context.Context, progress func(chain.Progress)) error {
	source, done, err := h.open()
	if err != nil {
		return err
	}
	defer done()
	h.folded = newFolded()
	if err := h.verify(ctx, source, progress); err != nil {
		h.folded = newFolded() // a later Follow must not take the valid entries for the whole chain
		return err
	}
	if h.folded.entries == 0 {
		return fmt.Errorf("checkpoints: %w: it is empty", ErrOlder)
	}
	return nil
}

func (h *History) verify(ctx context.Context, source chain.Source, progress func(chain.Progress)) error {
	if part, ok := source.(*verifier.Part); ok {
		after := func(e *chain.Entry, state verifier.State) error {
			h.add(e, state, &peak{hash: part.Root()})
			return nil
		}
		return part.Verify(ctx, 0, 0, verifier.Observer{Progress: progress, After: after}).Err()
	}
	replay := fsm.NewReplay()
	check := func(e *chain.Entry) error {
		if err := replay.Check(e); err != nil {
			return err
		}
		h.Add(e, replay)
		return nil
	}
	_, err := chain.Verify(ctx, source, chain.VerifyOptions{Progress: progress, Scratch: verifier.Scratch, Check: check})
	return err
}

// folded is what one pass has gathered.
type folded struct {
	keys logKeyHistory
	// origins are the log's names, one per epoch.
	origins []string
	terms   []term
	// recorded has the chain.checkpoint entries, without their states. states has those, and the wanted ones, by size.
	recorded []recorded
	states   map[uint64]chainState
	// missed has the sizes of the recorded checkpoints whose tree had already left the window.
	missed []uint64

	entries uint64
	time    int64
	tree    *peak
	// older and newer are the window: the chain at each of its newest sizes, in order.
	older, newer []point
}

func newFolded() *folded { return &folded{states: make(map[uint64]chainState)} }

// logSigners are those who sign the log's checkpoints.
type logSigners struct {
	voters []Voter
	logKey [32]byte
	origin string
}

// term has the signers from a size on, until the next term.
type term struct {
	size uint64
	logSigners
	// members are the voters as the view has them. They are much faster to get and compare than parsed keys.
	members []votingMember
}

// point is the chain at one size.
type point struct {
	size uint64
	time int64
	tree *peak
}

// noteSigners begins a term if the newest entry has changed the signers.
func (c *folded) noteSigners(v *fsm.View) {
	next := term{size: c.entries, logSigners: logSigners{logKey: v.Genesis().LogKey, origin: v.Origin()}, members: votingMembers(v)}
	var last term
	if len(c.terms) > 0 {
		last = c.terms[len(c.terms)-1]
	}
	newKey := len(c.terms) == 0 || next.logKey != last.logKey
	if newKey {
		c.keys = append(c.keys, logKey{next.logKey, c.entries - 1})
	}
	newOrigin := next.origin != last.origin
	if newOrigin {
		c.origins = append(c.origins, next.origin)
	}
	if newKey || newOrigin || !slices.Equal(next.members, last.members) {
		next.voters = Voters(v)
		c.terms = append(c.terms, next)
	}
}

// signersAt returns the signers after the first entries. size must be positive.
func (c *folded) signersAt(size uint64) logSigners {
	i, found := slices.BinarySearchFunc(c.terms, size, func(t term, size uint64) int { return cmp.Compare(t.size, size) })
	if !found {
		i--
	}
	return c.terms[i].logSigners
}

// noteCheckpoint keeps an entry of workspace system if it records a checkpoint, and the chain's state at that size.
func (c *folded) noteCheckpoint(e *chain.Entry) {
	if e.Header.Kind != catalog.KindChainCheckpoint || e.Envelope == nil {
		return
	}
	note, err := recordedNote(e.Envelope.Payload)
	if err != nil || note.Checkpoint.Size > e.Header.Sequence {
		return
	}
	c.recorded = append(c.recorded, recorded{sequence: e.Header.Sequence, note: note})
	size := note.Checkpoint.Size
	for _, points := range [][]point{c.newer, c.older} {
		if i, found := slices.BinarySearchFunc(points, size, func(p point, size uint64) int { return cmp.Compare(p.size, size) }); found {
			c.keep(points[i])
			return
		}
	}
	_, known := c.states[size]
	if leftWindow := len(c.older) > 0 && size < c.older[0].size; leftWindow && !known {
		c.missed = append(c.missed, size)
	}
}

func (c *folded) keep(p point) {
	c.states[p.size] = chainState{c.signersAt(p.size), p.tree.root(), p.time}
}

// peak is a Merkle tree, as the list of its perfect subtrees from right to left. It never changes, and a larger tree shares
// most of the list. So keeping the tree at every size costs one peak per entry, and no hashing. Nil is the empty tree.
type peak struct {
	hash   chain.Hash
	height int
	left   *peak
}

// with returns the tree with one more leaf.
func (p *peak) with(leaf chain.Hash) *peak {
	next := &peak{hash: leaf, left: p}
	for next.left != nil && next.left.height == next.height {
		next.hash = chain.NodeHash(next.left.hash, next.hash)
		next.height++
		next.left = next.left.left
	}
	return next
}

// root returns the root of a tree that isn't empty.
func (p *peak) root() chain.Hash {
	hash := p.hash
	for left := p.left; left != nil; left = left.left {
		hash = chain.NodeHash(left.hash, hash)
	}
	return hash
}
