package forward

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
)

// This file tells a destination which of its own entries a sweep has let expire. The sweep itself may name other
// customers' rules and holds, and a message per entry would double the traffic.

var allSweeps = chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainExpire}

const (
	// noticeWithin limits the search for one notice, since newer entries wait for it. The entries may be in a slow archive.
	noticeWithin = time.Minute
	// maxRanges limits the size of a notice.
	maxRanges = 10_000
)

// notice has the members that a sweep's message gets.
type notice struct {
	Expired []expiredRange `json:"expired"`
	// Incomplete is set if further entries may have expired.
	Incomplete bool `json:"incomplete,omitempty"`
}

// expiredRange says that a destination's entries of one workspace and kind have expired, from one sequence to another.
type expiredRange struct {
	Workspace string `json:"workspace"`
	Kind      string `json:"kind"`
	First     uint64 `json:"first_sequence"`
	Last      uint64 `json:"last_sequence"`
}

func (n *notice) isEmpty() bool { return len(n.Expired) == 0 && !n.Incomplete }

func isSweep(h *chain.Header) bool {
	return h.Workspace == allSweeps.Workspace && h.Kind == allSweeps.Kind
}

// sweeps yields the sweeps among [from, to), if a destination asks for them.
func (f *Forwarder) sweeps(ctx context.Context, d *Destination, from, to uint64) iter.Seq2[chain.Record, error] {
	if !d.redactions || f.expiry() == nil {
		return func(func(chain.Record, error) bool) {}
	}
	return f.chain.Scan(ctx, allSweeps, from, to, false)
}

// noticeOf finds the entries of a destination that a sweep has let expire.
func (f *Forwarder) noticeOf(ctx context.Context, d *Destination, sweep *chain.Record) (*notice, error) {
	soon, cancel := context.WithTimeout(ctx, noticeWithin)
	defer cancel()
	n := &notice{Expired: []expiredRange{}}
	if err := f.findExpired(soon, d.selection.Filter(), sweep, n); err != nil && ctx.Err() == nil {
		f.log.Warn("failed to find all entries that a sweep has let expire; the destination gets an incomplete notice", "sweep", sweep.Sequence, "error", err)
		n.Incomplete = true
	}
	return n, ctx.Err()
}

func (f *Forwarder) findExpired(ctx context.Context, own chain.Filter, record *chain.Record, n *notice) error {
	sweep, err := sweepIn(record)
	if err != nil {
		return err
	}
	previous := new(chain.Sweep) // it covers nothing
	for r, err := range f.chain.Scan(ctx, allSweeps, 0, record.Sequence, true) {
		if err == nil {
			previous, err = sweepIn(&r)
		}
		if err != nil {
			return err
		}
		break
	}
	for _, s := range spansBetween(previous, sweep) {
		filter := own
		filter.TimeFrom = max(own.TimeFrom, s.from)
		if filter.TimeTo == 0 || s.to < filter.TimeTo {
			filter.TimeTo = s.to
		}
		if filter.TimeFrom >= filter.TimeTo {
			continue
		}
		if err := n.add(f.chain.Scan(ctx, filter, s.first, sweep.Size, false), previous, sweep); err != nil {
			return err
		}
	}
	return ctx.Err() // which may have ended a scan
}

func sweepIn(r *chain.Record) (*chain.Sweep, error) {
	envelope, err := chain.DecodeEnvelope(r.Envelope)
	if err != nil {
		return nil, fmt.Errorf("entry %d: %w", r.Sequence, err)
	}
	return chain.ParseSweep(envelope.Payload, r.Sequence)
}

// span has the entries from a sequence on whose times are in [from, to).
type span struct {
	first    uint64
	from, to int64
}

// spansBetween returns where to look for the entries that a sweep covers, and its predecessor doesn't.
func spansBetween(previous, sweep *chain.Sweep) (spans []span) {
	var latest int64
	for _, rule := range sweep.Rules {
		latest = max(latest, rule.Before)
	}
	if !slices.EqualFunc(previous.Rules, sweep.Rules, func(a, b chain.Cutoff) bool { return a.What == b.What }) {
		return []span{{to: latest}}
	}
	add := func(s span) {
		if s.from < s.to && !slices.Contains(spans, s) {
			spans = append(spans, s)
		}
	}
	var reached int64
	for i, rule := range sweep.Rules {
		add(span{from: previous.Rules[i].Before, to: rule.Before})
		reached = max(reached, previous.Rules[i].Before)
	}
	for _, h := range previous.Holds {
		if h.To == 0 && !slices.Contains(sweep.Holds, h) {
			add(span{from: h.From, to: reached})
		} else if !slices.Contains(sweep.Holds, h) {
			add(span{from: h.From, to: min(h.To+1, reached)})
		}
	}
	spared := previous.Size
	for _, seq := range previous.Open {
		if _, open := slices.BinarySearch(sweep.Open, seq); !open {
			spared = min(spared, seq)
		}
	}
	if spared < sweep.Size {
		add(span{first: spared, to: reached})
	}
	return spans
}

// add adds the newly expired ones among consecutive entries of a destination. A range ends before an entry that stays.
func (n *notice) add(records iter.Seq2[chain.Record, error], previous, sweep *chain.Sweep) error {
	open := make(map[[2]string]int) // the position of each workspace's and kind's current range
	for r, err := range records {
		if err != nil {
			return err
		}
		h, err := chain.DecodeHeader(r.Header)
		if err != nil {
			return err
		}
		key := [2]string{h.Workspace, h.Kind}
		e, erasable, _ := chain.ErasableOf(&r) // an entry that can't be read doesn't count as expired
		at, continues := open[key]
		switch {
		case erasable && previous.Covers(e):
		case !erasable || !sweep.Covers(e):
			delete(open, key)
		case continues:
			n.Expired[at].Last = r.Sequence
		case len(n.Expired) == maxRanges:
			return fmt.Errorf("they are in more than %d ranges", maxRanges)
		default:
			open[key] = len(n.Expired)
			n.Expired = append(n.Expired, expiredRange{h.Workspace, h.Kind, r.Sequence, r.Sequence})
		}
	}
	return nil
}

// withNotice adds a notice to a sweep's message. whole is set if the destination may see the sweep itself. If the limit
// requires it, the sweep gives way first, and then the last ranges.
func (f format) withNotice(m message, n *notice, whole bool) message {
	bare, _ := line(stub{Sequence: m.sequence, Hash: m.hash, Time: entryjson.Time(m.time), Workspace: allSweeps.Workspace, Kind: allSweeps.Kind, Omitted: "entry", Undecided: m.undecided})
	entry := bare
	if whole {
		entry = m.json
	}
	m.shortened = whole && m.shortened
	for {
		members, _ := line(n) // neither it nor the stub can fail to encode
		m.json = slices.Concat(entry[:len(entry)-1], []byte(","), members[1:])
		switch {
		case f.limit == 0 || len(m.json) <= f.limit || len(n.Expired) == 0 && !whole:
			return m
		case whole:
			entry = bare
			whole = false
		default:
			n = &notice{Expired: n.Expired[:len(n.Expired)*9/10], Incomplete: true}
		}
		m.shortened = true
	}
}
