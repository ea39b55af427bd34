package auditreport

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm/verifier"
)

// period is the period as entries: first (inclusive) to end (exclusive), of size entries.
//
// Consecutive periods fit together without a gap, even if a recovery set the chain's time back: each
// starts with the first entry at or after its start, and ends where the next one starts.
type period struct {
	first, end, size uint64
	from, to         int64 // in Unix nanoseconds
	// head is the hash of the last entry in the period. It decides about samples, so it has to be
	// known before the entries are collected.
	head chain.Hash
	// named has the entries that a redaction or a request for one may name.
	named map[uint64]bool
	// expiredFirst and expiredLast are what had expired when the period began and ended.
	expiredFirst, expiredLast *chain.Expiry
	// expiry and losses are those of the whole chain. erased has the entries that were redacted before any loss.
	expiry *chain.Expiry
	losses chain.Losses
	erased map[uint64]bool
	// sweeps has the last sweep under each retain list, and those that later ones don't replace.
	sweeps []verifier.Sweep
}

// findPeriod reads the headers. It verifies nothing: the collector does.
func findPeriod(ctx context.Context, in *Input) (period, error) {
	p := period{from: nanos(in.From), to: nanos(in.To), named: make(map[uint64]bool), erased: make(map[uint64]bool)}
	if formats[in.Format].first {
		p.from = in.From.UnixNano()
		p.to = in.To.UnixNano()
	}
	var last []byte // header of the newest entry in the period
	var began, ended int64
	err := in.read(func(r chain.Source) error {
		p.size = r.Size()
		p.first = p.size
		p.end = p.size
		for rec, err := range in.records(ctx, r, p.size) {
			if err != nil {
				return err
			}
			h, _ := chain.DecodeHeader(rec.Header) // what can't be decoded is found when the chain is verified
			at := h.Time
			if began == 0 {
				began = at
			}
			ended = at
			if p.first == p.size && at >= p.from {
				p.first = rec.Sequence
			}
			if p.has(rec.Sequence) && at >= p.to {
				p.end = rec.Sequence
			}
			if p.has(rec.Sequence) {
				last = append(last[:0], rec.Header...)
			}
			if h.Workspace == catalog.SystemWorkspace {
				p.noteErasure(&rec, &h)
			}
		}
		return nil
	})
	if err != nil {
		return p, err
	}
	if p.first == p.end {
		return p, fmt.Errorf("%w: the chain has entries from %s to %s", ErrEmpty, instant(time.Unix(0, began)), instant(time.Unix(0, ended)))
	}
	p.head = chain.HeaderHash(last)
	return p, nil
}

// noteErasure takes note of an act that erases payloads, asks to, or records their loss.
func (p *period) noteErasure(r *chain.Record, h *chain.Header) {
	if seq, err := strconv.ParseUint(h.Subject, 10, 64); err == nil {
		p.named[seq] = true
	}
	if h.Kind != chain.RedactKind && h.Kind != chain.ExpireKind && h.Kind != chain.LossKind {
		return
	}
	e, _ := r.Decode()
	if target, ok := e.Redacts(); ok {
		_, lost := p.losses.Of(target, false)
		p.named[target] = true
		p.erased[target] = p.erased[target] || !lost
	}
	if recorded, _ := e.Losses(); recorded != nil {
		p.losses = p.losses.With(recorded, p.expiry)
	}
	if sweep, _ := e.Sweep(); sweep != nil {
		s := verifier.Sweep{Entry: r.Sequence, Sweep: sweep}
		if n := len(p.sweeps) - 1; n >= 0 && s.Replaces(p.sweeps[n]) {
			p.sweeps = p.sweeps[:n]
		}
		p.sweeps = append(p.sweeps, s)
		p.expiry = p.expiry.With(sweep)
		if r.Sequence < p.end {
			p.expiredLast = p.expiry
		}
		if r.Sequence < p.first {
			p.expiredFirst = p.expiry
		}
	}
}

// lostBy returns the entry that records the loss of an entry's payload. It returns 0 if the payload is there, or was
// erased before.
func (p *period) lostBy(e *chain.Entry) uint64 {
	if len(p.losses) == 0 || !e.Lacks() || p.erased[e.Header.Sequence] {
		return 0
	}
	absent, _, _ := chain.ErasableOf(&e.Record) // it is verified
	if l, lost := p.losses.Explains(absent); lost {
		return l.Entry
	}
	return 0
}

// nanos returns a time in Unix nanoseconds, or the nearest one that they can hold: people write 9999-12-31
// for "no end".
func nanos(t time.Time) int64 { return int64(t.Sub(time.Unix(0, 0))) }

// over reports whether the chain goes on after the period: nothing can be added to the period then.
func (p *period) over() bool { return p.end < p.size }

func (p *period) has(seq uint64) bool { return p.first <= seq && seq < p.end }
