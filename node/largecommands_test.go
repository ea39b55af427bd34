package node_test

import (
	"context"
	"testing"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/wait"
	"github.com/exonode/exonode/node"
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
		"older rules":   {func(c *node.Config) { c.LargeCommands, c.HoldRules = true, true }, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			nodes := startSteady(t, gates.Development, 2, c.change)
			lead := leader(t, ctx, nodes)
			sameChains(t, ctx, nodes)
			for i, n := range nodes {
				// A member may fail to answer in time, which rightly counts as a refusal.
				for n.AllowsLargeCommands(ctx, nodes[1-i].Node) != c.want {
					if !c.want || !wait.For(ctx, 10*time.Millisecond) {
						t.Fatalf("%s does not conclude %t", n.cfg.Name, c.want)
					}
				}
				if n != lead && n.AllowsLargeCommands(ctx) { // on the leader, its own loop would interfere
					t.Error("large commands are allowed although a member is silent")
				}
			}
		})
	}
}
