package node_test

import (
	"testing"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/test/sim"
)

// TestClusterHasOneHistory writes while a cluster forms, and while each node restarts.
func TestClusterHasOneHistory(t *testing.T) {
	sim.Test(t, func(t *sim.T) {
		t.ConnectClients()
		cfg := client.Config{RetryFor: time.Minute, OnHistoryChange: func(c client.HistoryChange) { t.Error(c) }}
		nodes := startCluster(t, gates.Development, 3, func(c *node.Config) {
			cfg.Addresses = append(cfg.Addresses, c.API.Listen)
		})
		c, err := client.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		written := 0
		write := func() {
			t.Helper()
			written++
			if _, err := c.Append(t.Context(), event("test:history", written)); err != nil {
				t.Fatal(err)
			}
		}
		write()
		for i := range nodes {
			nodes[i].stop()
			write()
			nodes[i] = nodes[i].again()
			write()
			if testing.Short() {
				break
			}
		}
		all := c.Histories()
		if len(all) != 1 || all[0].History.Epoch != nodes[0].View().Epoch() || all[0].History.Chain != nodes[0].View().Genesis().ChainID {
			t.Errorf("acknowledged by %v", all)
		}
	})
}
