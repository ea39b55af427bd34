package sim

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/corrupt"
)

// TestDamage flips a bit in each target of a cluster of three, on running and crashed machines in turn.
// The cluster must be whole again before the next damage.
func TestDamage(t *testing.T) {
	if *seeds != "" {
		t.Skip("TestSim runs")
	}
	t.Parallel()
	// The short tests take one target that a node repairs in place, and one for which it rejoins.
	spared := func(name string) bool { return testing.Short() && name != "entries" && name != "log" }
	o := Run(t, Config{Seed: 1, Nodes: 3, Dir: t.TempDir(), Whole: true, Silence: 30 * time.Second, Think: 2 * time.Second, Steps: func(c *cluster) {
		rng := rand.New(rand.NewPCG(1, 1))
		c.burst(fault{})
		time.Sleep(3 * time.Second) // virtual time, in which each node writes a manifest
		for i := range targets {
			if spared(targets[i].name) {
				continue
			}
			if why := c.becomeWhole(2 * time.Minute); why != "" {
				c.problem("before damage to the %s, the cluster is not whole: %s", targets[i].name, why)
				c.describe()
				return
			}
			c.damage(fault{kind: corrupted}, c.all()[i%3], i, corrupt.Flip, i%2 == 1, rng)
		}
	}})
	for _, p := range o.Problems {
		t.Error(p)
	}
	for _, target := range targets {
		if !spared(target.name) && o.Passed["damaged "+target.name] != 1 {
			t.Errorf("the %s were not damaged: %v", target.name, o.Passed)
		}
	}
	if o.Passed["nodes rejoined"] == 0 {
		t.Errorf("no node rejoined: %v", o.Passed)
	}
}
