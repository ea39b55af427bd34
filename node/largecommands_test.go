package node_test

import (
	"context"
	"testing"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/test/sim"
)

// TestLargeCommands checks that commands grow only if every member says that it has the memory.
func TestLargeCommands(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*node.Config)
		want   bool
	}{
		"ample memory":  {func(c *node.Config) { c.LargeCommands = true }, true},
		"one low limit": {func(c *node.Config) { c.LargeCommands = c.Name == "n1" }, false},
		"older rules":   {func(c *node.Config) { c.LargeCommands, c.HoldRules, c.Platform.Without.Floor = true, true, true }, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sim.Test(t, func(t *sim.T) {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				nodes := startCluster(t, gates.Development, 2, c.change)
				lead := leader(t, ctx, nodes)
				sameChains(t, ctx, nodes)
				for i, n := range nodes {
					if n.AllowsLargeCommands(ctx, nodes[1-i].Node) != c.want {
						t.Fatalf("%s does not conclude %t", n.cfg.Name, c.want)
					}
					if n != lead && n.AllowsLargeCommands(ctx) { // on the leader, its own loop would interfere
						t.Error("large commands are allowed although a member is silent")
					}
				}
			})
		})
	}
}
