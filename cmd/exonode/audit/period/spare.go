package period

import (
	"maps"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
)

// A cluster records sweeps and checkpoints for as long as it runs. Most of them only repeat the previous one.

// dropSweeps drops the sweeps that the next one replaces. It keeps the last one before the period, and before each loss.
func (p *Period) dropSweeps() {
	var previous verifier.Sweep
	for _, seq := range slices.Sorted(maps.Keys(p.outside)) {
		a := p.outside[seq]
		if sweep, _ := a.Sweep(); sweep != nil {
			s := verifier.Sweep{Entry: seq, Sweep: sweep}
			droppable := previous.Sweep != nil && p.outside[previous.Entry].spare
			lastBeforePeriod := previous.Entry < p.First && seq >= p.First
			if droppable && !lastBeforePeriod && s.Replaces(previous) {
				delete(p.outside, previous.Entry)
			}
			previous = s
		} else if losses, _ := a.Losses(); losses != nil {
			previous = verifier.Sweep{}
		}
	}
}

// dropCheckpoints drops checkpoints without changing the state in which any other entry is folded. In a run of checkpoints, it
// keeps the first, the last two, one per gates.MaxTimeGap, and all while a suspension waits for its end.
func (p *Period) dropCheckpoints() {
	var run []*act    // the latest checkpoints that no other entry separates
	var covered int64 // deadlines have passed up to this time
	var until int64   // the latest end of a suspension
	for _, seq := range slices.Sorted(maps.Keys(p.outside)) {
		a := p.outside[seq]
		h := &a.Header
		m := payloadFields{}
		if h.Workspace == catalog.SystemWorkspace {
			m = payloadFieldsOf(&a.Entry)
		}
		if h.Workspace != catalog.SystemWorkspace || h.Kind != catalog.KindChainCheckpoint || seq == p.End {
			run = nil
			until = max(until, m.Until)
			if h.Kind == catalog.KindChainRecover {
				covered = 0
			}
			continue
		}
		a.spare = a.spare && covered >= until && !p.confirming[m.TreeSize]
		run = append(run, a)
		n := len(run)
		if n < 2 {
			continue
		}
		previous := &run[n-2].Header
		if previous.Sequence >= m.TreeSize {
			continue
		}
		// This checkpoint lets deadlines pass up to the time of the previous one, whatever came before that.
		covered = previous.Time
		if n < 4 {
			continue
		}
		candidate := run[n-3]
		gapWithout := covered - run[n-4].Header.Time
		if candidate.spare && gapWithout <= int64(gates.MaxTimeGap) {
			delete(p.outside, candidate.Header.Sequence)
			run = slices.Delete(run, n-3, n-2)
		}
	}
}
