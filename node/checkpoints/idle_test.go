package checkpoints

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
)

// idleCase describes a member that returns to an idle ledger, and what it must conclude.
type idleCase struct {
	// forged changes one of its entries, and shorter withholds the last one.
	forged, shorter bool
	// liars are the members that give it a wrong root.
	liars []string

	wantFork, wantFinal bool
}

func TestIdleLedger(t *testing.T) {
	for name, tc := range map[string]idleCase{
		"same chain":            {wantFinal: true},
		"forged":                {forged: true, wantFork: true},
		"behind":                {shorter: true},
		"behind, among liars":   {shorter: true, liars: []string{nodeID("n1"), nodeID("n2")}},
		"forged and shorter":    {forged: true, shorter: true, wantFork: true},
		"forged, with one liar": {forged: true, shorter: true, liars: []string{nodeID("n1")}, wantFork: true},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, tc.run) })
	}
}

func (tc idleCase) run(t *testing.T) {
	c := newCluster(t, 3, nil)
	n1, n3 := c.members["n1"], c.members["n3"]
	time.Sleep(hearEvery)
	n3.down.Store(true)
	n3.stop()
	c.seal(c.event("agent.exit", "x", `{"by":"alice"}`), "n1", "n2")
	last := c.logs[len(c.logs)-1]
	if tc.forged {
		last.Data = bytes.Replace(last.Data, []byte("alice"), []byte("carol"), 1)
	}
	n3.apply(&last)
	if tc.shorter {
		c.grow(1, "n1", "n2")
	}
	var forked atomic.Bool
	n3.start(func(_ string, cfg *Config) {
		cfg.Forked = func([]byte, error) { forked.Store(true) }
		cfg.Call = func(ctx context.Context, id, method string, request []byte) ([]byte, error) {
			if method == methodPrefix && slices.Contains(tc.liars, id) {
				return json.Marshal(prefixAnswer{Root: chain.Hash{1}, Proof: []chain.Hash{{2}}})
			}
			return n3.call(ctx, id, method, request)
		}
	})
	time.Sleep(2*hearEvery + hearing) // it misses the last checkpoint, and asks in vain

	n3.down.Store(false)
	time.Sleep(hearEvery)
	if forked.Load() != tc.wantFork {
		t.Errorf("fork reported: %v", forked.Load())
	}
	if final := n3.Status().Size; (final == n1.Size()) != tc.wantFinal {
		t.Errorf("%d of %d entries are final", final, n1.Size())
	}
}

// TestStalledCheckpointAges checks that a checkpoint doesn't look new because a member has sent it again.
func TestStalledCheckpointAges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		c.members["n1"].down.Store(true)
		before := c.members["n3"].Status().At
		c.grow(1)
		time.Sleep(time.Minute)
		if after := c.members["n3"].Status().At; !after.Equal(before) {
			t.Errorf("the checkpoint of %v now dates from %v", before, after)
		}
	})
}
