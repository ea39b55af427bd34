package node_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/test/sim"
)

// The chain has the names of a founder and a joiner, so a node that restarts alone still knows them.
func TestNamesSurviveRestart(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		founder := startCluster(t, gates.Development, 1, nil)[0]
		cfg := config(t, founder.cfg.Cluster, t.TempDir(), "dublin")
		cfg.Discovery = node.Discovery{Seeds: []string{founder.cfg.Listen.Peer}}
		joiner := start(t, cfg)
		want := map[string]string{catalog.KindClusterLeader: "n1", catalog.KindClusterPeerKeys: "n1", catalog.KindClusterPeerAdd: "dublin"}
		for seq := uint64(0); len(want) > 0; seq++ {
			if err := joiner.AwaitSize(ctx, seq+1); err != nil {
				t.Fatalf("missing %v: %v", want, err)
			}
			record, err := joiner.Record(ctx, seq)
			if err != nil {
				t.Fatal(err)
			}
			e, err := record.Decode()
			if err != nil {
				t.Fatal(err)
			}
			if name, ok := want[e.Header.Kind]; ok && strings.Contains(string(e.Envelope.Payload), `"name":"`+name+`"`) &&
				strings.Contains(string(e.Envelope.Payload), `"peer_addr":"`) {
				delete(want, e.Header.Kind)
			}
		}
		joiner.stop()
		founder.stop()
		view := joiner.again().View()
		var names []string
		for _, s := range view.Configuration().Servers {
			n, _ := view.Node(fsm.NodeID(s.ID))
			names = append(names, n.Name)
		}
		if !slices.Contains(names, "n1") {
			t.Errorf("the members' names are %q", names)
		}
	})
}
