package node_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/test/sim"
)

func TestRecoveryReportsArchivedEntries(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		archive := t.TempDir()
		n := startCluster(t, gates.Development, 1, func(c *node.Config) {
			c.Storage.Tiers = node.Tiers{SegmentAge: time.Second, Archive: archive, Window: ledger.Window{Bytes: 1}}
		})[0]
		<-time.After(10 * time.Second) // the first segment closes
		n.fill(t, t.Context(), 2*4096) // a node keeps 4,096 of the newest entries
		events := 0
		var evicted uint64
		t.Await(func() error {
			events++
			_, err := n.append(t.Context(), event("s", events))
			t.Must(err)
			s, err := n.Status(t.Context())
			t.Must(err)
			if s.Storage.Usage == nil || s.Storage.Usage.Archived.Entries == 0 {
				return fmt.Errorf("none of %d events is evicted", events)
			}
			evicted = s.Storage.Usage.Archived.Entries
			return nil
		})
		lastWrite := time.Now()
		n.stop()
		t.Must(os.RemoveAll(archive))

		plan, err := node.PlanRecovery(node.RecoverConfig{DataDir: n.cfg.DataDir})
		t.Must(err)
		if plan.Archived < evicted || plan.Archived >= plan.Entries {
			t.Errorf("the plan has %d of %d entries only in the archive, but the node had evicted %d", plan.Archived, plan.Entries, evicted)
		}
		if plan.Standby || plan.Newest.Sub(lastWrite).Abs() > time.Second {
			t.Errorf("after a voter's last write at %v, the plan is %+v", lastWrite, plan)
		}
	})
}
