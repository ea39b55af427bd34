package stories

import (
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/test/sim"
)

// TestCutOffNodeCrashes is the example in CONTRIBUTING.md.
func TestCutOffNodeCrashes(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		nodes := t.StartCluster(3)
		lonely := nodes[0]
		heal := t.Cut(lonely, nodes[1:]...)
		submit(t, nodes[1], 5)
		lonely.Crash()
		lonely.Start()
		if t.Within(10*time.Second, func() bool { return lonely.Ready() == nil }) {
			t.Error("n1 is ready without a quorum")
		}
		heal()
		t.Await(lonely.Ready)
		sameChain(t, nodes[1], lonely)
	})
}

// TestCrashIsNoShutdown checks that a crash keeps acknowledged events, and that the chain tells it from a graceful stop.
func TestCrashIsNoShutdown(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		n := t.StartCluster(1)[0]
		submit(t, n, 3)
		for shutdowns, end := range []func(){n.Crash, n.Stop} {
			end()
			t.Start(n)
			final(t, n, submit(t, n, 1))
			if got := len(entries(t, n, catalog.KindBootShutdown)); got != shutdowns {
				t.Errorf("the chain records %d shutdowns, want %d", got, shutdowns)
			}
		}
		if got := len(entries(t, n, "app.step")); got != 5 {
			t.Errorf("the chain has %d of 5 events", got)
		}
	})
}
