package ledger

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Every read of a damaged part ends up in viewReader.substitute. It notes the entry, and answers with a
// peer's checked copy (copies.go), or with tiles that it computes. It writes nothing, and doesn't take
// Store.mu. A goroutine rewrites the noted entries from the same sources (repair.go).

// peerReadTimeout is how long a read waits for a peer's copy.
const peerReadTimeout = 5 * time.Second

// Peer yields another node's entries of [from, to) in order. A record is valid until the next
// iteration. The sequence ends after an error, and soon after ctx does. It must be safe for concurrent use.
type Peer func(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error]

// Healer lets a store replace damaged entries.
type Healer struct {
	// Peers returns the nodes to ask, best first. The store checks their entries against its own chain,
	// and asks the next peer if it rejects a copy.
	Peers func() []Peer
	// Rewrite allows repairs on disk. Without it, copies only answer reads.
	Rewrite bool
	// Repaired, if not nil, is called after the adjacent entries [from, to) of one segment were
	// rewritten. No lock of the store is held. It must not call Close.
	Repaired func(d *damage.Error, from, to uint64)
}

// activeHealer is the Healer in force.
type activeHealer struct {
	Healer
	// ctx ends when the healer is replaced, or the store is closed.
	ctx    context.Context
	cancel context.CancelFunc
	// wake tells the goroutine about new damage.
	wake chan struct{}
	// walking is held during a long walk, so that concurrent reads don't repeat it.
	walking chan struct{}
	// turn selects the peer that is asked first.
	turn atomic.Uint32
}

// damageState is what a store knows about its damaged entries.
type damageState struct {
	healer atomic.Pointer[activeHealer]

	// repairing is full during a repair, and guards repairs. A repair waits for peers, so a mutex would
	// stop the clock of a simulation.
	repairing chan struct{}
	repairs   []repair

	mu sync.Mutex // guards the fields below
	// damaged has the entries to repair, in order. Its spans don't touch.
	damaged []span
	// cuts counts how often the segments were cut. Each cut voids copies of staged entries.
	cuts       uint64
	copies     copies
	redactions redactions
}

// SetHealer sets or replaces the store's healer. The zero Healer removes it, and ends all reads that
// wait for a peer. A read-only store ignores the call.
func (s *Store) SetHealer(with Healer) {
	if with.Peers == nil {
		s.damage.replace(nil)
		return
	}
	if s.enterWrite() != nil {
		return
	}
	defer s.leave()
	h := &activeHealer{Healer: with, wake: make(chan struct{}, 1), walking: make(chan struct{}, 1)}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	s.damage.replace(h)
	select {
	case <-s.stop: // Close may have missed h
		s.damage.replace(nil)
		return
	default:
	}
	s.background.Go(func() { s.runRepairs(h) })
	s.index.RetryBackfill() // a peer may have what it lacks
}

// Unrepaired returns how many entries are known to be damaged, and the sequence of the first one.
func (s *Store) Unrepaired() (count, first uint64) {
	for _, run := range slices.Backward(s.damage.list()) {
		count += run.to - run.from
		first = run.from
	}
	return count, first
}

func (g *damageState) replace(h *activeHealer) {
	if old := g.healer.Swap(h); old != nil {
		old.cancel()
	}
}

func (g *damageState) list() []span {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.damaged)
}

// overlap returns the first damaged span that has some of the entries.
func (g *damageState) overlap(entries span) (span, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, run := range g.damaged {
		if run.from < entries.to && entries.from < run.to {
			return run, true
		}
	}
	return span{}, false
}

// note adds entries to the damaged ones, and wakes the goroutine if that is news.
func (g *damageState) note(entries span) {
	g.mu.Lock()
	defer g.mu.Unlock()
	i := 0
	for i < len(g.damaged) && g.damaged[i].to < entries.from {
		i++
	}
	j := i
	for ; j < len(g.damaged) && g.damaged[j].from <= entries.to; j++ {
		entries = span{min(entries.from, g.damaged[j].from), max(entries.to, g.damaged[j].to)}
	}
	if j > i && g.damaged[i] == entries {
		return
	}
	g.damaged = slices.Replace(g.damaged, i, j, entries)
	if h := g.healer.Load(); h != nil {
		wait.Wake(h.wake, struct{}{})
	}
}

// forget removes entries from the damaged ones.
func (g *damageState) forget(entries span) {
	g.mu.Lock()
	defer g.mu.Unlock()
	var left []span
	for _, run := range g.damaged {
		for _, rest := range [...]span{{run.from, min(run.to, entries.from)}, {max(run.from, entries.to), run.to}} {
			if rest.from < rest.to {
				left = append(left, rest)
			}
		}
	}
	g.damaged = left
	if len(left) == 0 {
		g.copies = copies{}
	}
}

// cut forgets everything about the entries from size on. Callers hold Store.mu.
func (g *damageState) cut(size uint64) {
	g.forget(span{size, ^uint64(0)})
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cuts++
	g.copies = copies{}
}

func (g *damageState) cutCount() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.cuts
}

// substitute returns part p of the entry that d names.
func (v viewReader) substitute(d *segments.DamageError, p segments.Part) ([]byte, error) {
	s := v.store
	failure := entryError(d)
	if s.readOnly {
		return nil, failure
	}
	s.damage.note(span{d.Sequence, d.Sequence + 1})
	h := s.damage.healer.Load()
	if h == nil || v.reach < ReachPeers {
		return nil, failure
	}
	ctx, cancel := context.WithTimeout(h.ctx, peerReadTimeout)
	defer cancel()
	stop := context.AfterFunc(v.ctx, cancel)
	defer stop()
	b, err := supplier{s, h, v.view}.supply(ctx, d.Sequence, p)
	switch {
	case err != nil && v.ctx.Err() != nil:
		return nil, fmt.Errorf("wait for a peer's copy of entry %d: %w", d.Sequence, v.ctx.Err())
	case err != nil && errors.Is(err, ctx.Err()): // which must not look like the end of the caller's context
		failure.Err = fmt.Errorf("%w in time", errNoCopy)
		return nil, failure
	case errors.Is(err, errNoCopy):
		failure.Err = err
		return nil, failure
	case len(b) == 0:
		return nil, err
	}
	return slices.Clone(b), err
}

// supplier finds substitutes for the damaged parts of a view's entries.
type supplier struct {
	store  *Store
	healer *activeHealer
	view   *view
}

// read returns a part from the disk or, if it is damaged, its substitute.
func (u supplier) read(ctx context.Context, seq uint64, p segments.Part) ([]byte, error) {
	b, err := u.store.files.Waiting(ctx).Part(seq, p)
	if !errors.As(err, new(*segments.DamageError)) {
		return b, err
	}
	u.store.damage.note(span{seq, seq + 1})
	return u.supply(ctx, seq, p)
}

// supply returns the substitute for a part. It is empty, but not nil, if the part is gone. If the
// error wraps errNoCopy, a later call may succeed.
//
// A redaction may overtake the call. Callers repeat it if Store.rewrites changes.
func (u supplier) supply(ctx context.Context, seq uint64, p segments.Part) ([]byte, error) {
	if p == segments.Tiles {
		return u.tiles(ctx, seq)
	}
	c, err := u.fetch(ctx, seq, segments.Header)
	switch {
	case err != nil:
		return nil, err
	case p == segments.Beside && c.redactable != p:
		return nil, nil
	case p != segments.Header && c.redactable == p:
		record := chain.Record{Sequence: seq, Header: c.entry[segments.Header], Envelope: c.entry[segments.Envelope]}
		if u.store.erasures.Expiry().CoversRecord(&record) {
			return []byte{}, nil
		}
		if redacted, err := u.redacted(ctx, seq); err != nil || redacted {
			return []byte{}, err
		}
	}
	if c.entry[p] == nil {
		if c, err = u.fetch(ctx, seq, p); err != nil {
			return nil, err
		}
	}
	return c.entry[p], nil
}

// tiles computes the tiles that an entry completes.
func (u supplier) tiles(ctx context.Context, seq uint64) (tiles []byte, err error) {
	for level := 0; level < chain.TileLevels && (seq+1)%tileSpan(level, 0).to == 0; level++ {
		step := uint64(1) << (chain.TileHeight * level)
		for end := seq + 1 - (chain.TileWidth-1)*step; end <= seq+1; end += step {
			hash, err := u.hashBelow(ctx, level, end-1, seq, tiles)
			if err != nil {
				return nil, err
			}
			tiles = append(tiles, hash[:]...)
		}
	}
	return tiles, nil
}

// hashBelow returns the hash in a tile of a level whose subtree ends with entry last. own has the
// lower tiles of entry seq.
func (u supplier) hashBelow(ctx context.Context, level int, last, seq uint64, own []byte) (_ chain.Hash, err error) {
	if level == 0 {
		header, err := u.read(ctx, last, segments.Header)
		return chain.LeafHash(header), err
	}
	tiles := own
	if last != seq {
		if tiles, err = u.read(ctx, last, segments.Tiles); err != nil {
			return chain.Hash{}, err
		}
	}
	if len(tiles) < level*chain.TileSize {
		return chain.Hash{}, corruptAt("tile", last, nil, "its tile of level %d is missing", level-1)
	}
	return segments.TileRoot(tiles[(level-1)*chain.TileSize:]), nil
}

// redactions has the targets of the redactions among the entries of searched, and maybe others.
type redactions struct {
	searched span
	targets  map[uint64]bool
}

// redacted reports whether the chain has a redaction of an entry. Staged redactions don't count, since
// they may be dropped.
func (u supplier) redacted(ctx context.Context, seq uint64) (bool, error) {
	s := u.store
	g := &u.store.damage
	rewrites := s.rewrites.Load()
	u.view = s.view.Load()
	later := span{seq + 1, u.view.meta.Head.Size}
	if later.from >= later.to {
		return false, nil
	}
	g.mu.Lock()
	done := g.redactions.searched
	g.mu.Unlock()
	if done == (span{}) {
		done = span{later.to, later.to}
	}
	var targets []uint64
	for _, entries := range [...]span{{later.from, done.from}, {done.to, later.to}} {
		c := cursor{table: tableKind, value: chain.RedactKind, pos: entries.from, end: entries.to}
		for ; !c.exhausted(); c.seqs = nil {
			if _, err := s.fill(&c, u.view); err != nil {
				return false, err
			}
			for _, n := range c.seqs {
				target, ok, err := u.target(ctx, n)
				if err != nil {
					return false, fmt.Errorf("read redaction %d: %w", n, err)
				}
				if ok {
					targets = append(targets, target)
				}
			}
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	r := &g.redactions
	if r.targets == nil {
		r.targets = make(map[uint64]bool)
	}
	for _, target := range targets {
		r.targets[target] = true
	}
	// The search may have missed postings that were moved in the meantime.
	if rewrites%2 == 0 && s.rewrites.Load() == rewrites {
		r.searched = span{min(later.from, done.from), max(later.to, done.to)}
	}
	return r.targets[seq], nil
}

// target returns the entry that entry seq redacts, if any.
func (u supplier) target(ctx context.Context, seq uint64) (target uint64, ok bool, err error) {
	r := chain.Record{Sequence: seq}
	if r.Header, err = u.read(ctx, seq, segments.Header); err != nil {
		return 0, false, err
	}
	if h, err := decodeHeader(seq, r.Header); err != nil || h.Workspace != systemWorkspace {
		return 0, false, err
	}
	if r.Envelope, err = u.read(ctx, seq, segments.Envelope); err != nil {
		return 0, false, err
	}
	e, err := r.Decode()
	if err != nil {
		return 0, false, corruptAt("envelope", seq, err, "cannot be decoded")
	}
	target, ok = e.Redacts()
	return target, ok, nil
}
