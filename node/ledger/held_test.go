package ledger

import (
	"sync/atomic"
	"testing"

	"github.com/exonode/exonode/chain"
)

// sweepHeld records a sweep that reaches every payload, with some holds.
func (p *victim) sweepHeld(day int64, holds ...chain.SweepHold) {
	p.SetExpiry(p.erasures.Expiry().With(&chain.Sweep{
		Size: p.b.Head.Size, Rules: []chain.Cutoff{{What: "*", Before: p.b.Head.Time + day}}, Holds: holds,
	}))
}

// TestHeldPayloadsAreReadOnce checks that daily sweeps don't read years of held payloads again.
func TestHeldPayloadsAreReadOnce(t *testing.T) {
	m := newMember(t, nil, nil)
	var gets atomic.Int32
	m.expect("", 1500, false)
	m.sweepHeld(1, chain.SweepHold{ID: "case"})
	m.expect("", 1500, false)
	m.bucket.hook = func(op string) error {
		if op == "get" {
			gets.Add(1)
		}
		return nil
	}
	m.sweepHeld(2, chain.SweepHold{ID: "case"})
	m.expect("", 1500, false)
	if n := gets.Load(); n > 0 {
		t.Errorf("a sweep that adds nothing made %d reads of the archive", n)
	}
	m.sweepHeld(3)
	m.expect("", 1500, false)
	if gets.Load() == 0 {
		t.Error("the hold's release didn't reach the archive")
	}

	p := newCompressed(t, nil)
	k := newCompressor(p.Store, Compression{})
	p.sweepHeld(1, chain.SweepHold{ID: "case"})
	ok(t, k.pass(t.Context()))
	segment, err := p.files.At(0)
	ok(t, err)
	for i, holds := range [][]chain.SweepHold{{{ID: "case"}}, nil} {
		p.sweepHeld(2, holds...)
		if due, err := k.due(segment, p.erasures.Expiry()); err != nil || due != (holds == nil) {
			t.Errorf("after sweep %d, a local segment is due: %t, %v", i, due, err)
		}
	}
}
