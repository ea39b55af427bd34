// Package tallies is a node's work on tallies. A Counter builds their trees, a Recorder records them on the leader, and a
// Prover chooses them for extracts. docs/decisions/0026-tallies.md has the design.
package tallies

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tally"
)

const (
	// keptPerLane is the number of counts that a lane keeps in memory. A period's extract needs three: the opening, the
	// closing and the newest tally.
	keptPerLane = 3
	// stride is the number of entries after which a count keeps its progress for the next caller.
	stride = 1 << 24
)

// Index is the part of a ledger that a Counter reads. It must be safe for concurrent use.
type Index interface {
	Header(seq uint64) ([]byte, error)
	CountWorkspaces(from, to uint64) (map[string]uint64, error)
}

// Counter builds the trees of tallies. It stores nothing on the disk, and is safe for concurrent use.
type Counter struct {
	// Index must not change after the first count.
	Index func(context.Context) Index
	// Extracts have a lane of their own, so that an old period never delays a checkpoint.
	voting, extracts lane
	mu               sync.Mutex // guards the lanes' kept
}

// lane does one count at a time.
type lane struct {
	turn chan struct{}
	kept []*counted // newest last
}

// enter waits for the lane's turn. Unless it fails, leave must follow.
func (l *lane) enter(ctx context.Context) error {
	select {
	case l.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l *lane) leave() { <-l.turn }

// counted has the counts of the first size entries. It is immutable.
type counted struct {
	size   uint64
	counts tally.Counts
	tree   *tally.Tree // nil on the way to a tally
}

// NewCounter returns a Counter. index returns a reader that ends its waits with a context.
func NewCounter(index func(context.Context) Index) *Counter {
	return &Counter{Index: index, voting: lane{turn: make(chan struct{}, 1)}, extracts: lane{turn: make(chan struct{}, 1)}}
}

// Root returns the root for the chain.tally.begin with a sequence.
func (c *Counter) Root(ctx context.Context, begin uint64) (chain.Hash, error) {
	tree, err := c.tree(ctx, &c.voting, begin)
	if err != nil {
		return chain.Hash{}, err
	}
	return tree.Root(), nil
}

// Workspaces returns those that have one of the first size entries.
func (c *Counter) Workspaces(ctx context.Context, size uint64) ([]string, error) {
	at, err := c.count(ctx, size)
	if err != nil {
		return nil, err
	}
	return slices.Collect(maps.Keys(at.counts)), nil
}

// Prepare counts the whole strides among the first size entries. A node calls it after its start, so that its next tally
// has little left to count: checkpoints wait for that.
func (c *Counter) Prepare(ctx context.Context, size uint64) error {
	if end := size - size%stride; c.nearest(size).size < end {
		_, err := c.count(ctx, end)
		return err
	}
	return nil
}

// count returns the counts of the first size entries, and keeps them for the next caller.
func (c *Counter) count(ctx context.Context, size uint64) (at *counted, err error) {
	if err := c.voting.enter(ctx); err != nil {
		return nil, err
	}
	defer c.voting.leave()
	index := c.Index(ctx)
	for at = c.nearest(size); at.size != size; c.keep(&c.voting, at) {
		if at, err = at.towards(index, size); err != nil {
			return nil, err
		}
	}
	return at, nil
}

func (c *Counter) tree(ctx context.Context, l *lane, begin uint64) (*tally.Tree, error) {
	if at := c.nearest(begin); at.hasTree(begin) {
		return at.tree, nil
	}
	if err := l.enter(ctx); err != nil {
		return nil, err
	}
	defer l.leave()
	at := c.nearest(begin)
	if at.hasTree(begin) {
		return at.tree, nil
	}
	index := c.Index(ctx)
	header, err := index.Header(begin)
	if err != nil {
		return nil, err
	}
	h, err := chain.DecodeHeader(header)
	if err != nil {
		return nil, err
	}
	for !at.hasTree(begin) {
		if at, err = at.towards(index, begin); err != nil {
			return nil, err
		}
		if at.size == begin {
			at.tree = tally.NewTree(header, h.Subject, at.counts)
		}
		c.keep(l, at)
	}
	return at.tree, nil
}

// nearest returns the counts from which a size takes the least work.
func (c *Counter) nearest(size uint64) *counted {
	c.mu.Lock()
	defer c.mu.Unlock()
	distance := func(at *counted) uint64 { return max(at.size, size) - min(at.size, size) }
	best := &counted{counts: make(tally.Counts)}
	for _, at := range slices.Concat(c.voting.kept, c.extracts.kept) {
		if distance(at) <= distance(best) {
			best = at
		}
	}
	return best
}

func (c *Counter) keep(l *lane, at *counted) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l.kept = slices.DeleteFunc(l.kept, func(old *counted) bool { return old.tree == nil })
	if len(l.kept) == keptPerLane {
		l.kept = slices.Delete(l.kept, 0, 1)
	}
	l.kept = append(l.kept, at)
}

func (c *counted) hasTree(begin uint64) bool { return c.size == begin && c.tree != nil }

// towards returns the counts that are up to one stride nearer to a size, forwards or backwards.
func (c *counted) towards(index Index, size uint64) (*counted, error) {
	size = min(size, c.size+stride)
	size = max(size, c.size-min(c.size, stride))
	between, err := index.CountWorkspaces(min(c.size, size), max(c.size, size))
	if err != nil {
		return nil, err
	}
	counts := maps.Clone(c.counts)
	for workspace, n := range between {
		switch {
		case size > c.size:
			counts[workspace] += n
		case counts[workspace] == n:
			delete(counts, workspace)
		default:
			counts[workspace] -= n
		}
	}
	return &counted{size: size, counts: counts}, nil
}
