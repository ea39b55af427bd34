package monitor_test

import (
	"slices"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tally"
	"github.com/exonode/exonode/client/monitor"
)

// tallied returns the log with its first tally, which overlooks some of the first entries.
func (l testLog) tallied(overlooked int) testLog {
	l.entries = slices.Clone(l.entries)
	counts := tally.Counts{}
	for _, header := range l.entries[overlooked:] {
		h, _ := chain.DecodeHeader(header)
		counts[h.Workspace]++
	}
	size := l.head.Size
	l.seal(tally.BeginKind, "system", "begin", nil)
	s := tally.Statement{Moment: tally.Moment{Size: size, Time: l.head.Time, Series: size}, Root: tally.NewTree(l.entries[size], "", counts).Root()}
	l.seal(tally.Kind, "system", s.ID(), func(h *chain.Header) { h.Subject = s.Subject() })
	return l
}

func TestTallies(t *testing.T) {
	l := newLog(300)
	// After a recovery that drops entries, the monitor has no counts, like an older one.
	for name, next := range map[string]testLog{"stored counts": l.grown(5), "no counts": l.cut(290).recovered(5)} {
		t.Run(name, func(t *testing.T) {
			follower := func() *follower {
				f := follow(t, policy(l.origin()))
				f.good(l)
				f.good(next)
				f.restart()
				return f
			}
			honest, lying := next.tallied(0), next.tallied(1)
			follower().fails(lying.files(), monitor.ErrFalseTally)

			f := follower()
			f.fails(with(lying.files(), "checkpoint", honest.note().Bytes()), monitor.ErrTiles) // the log hasn't signed the lie
			f.good(honest.cut(len(honest.entries) - 1))
			f.restart()
			f.good(honest)
		})
	}
}
