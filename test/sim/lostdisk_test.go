package sim

import (
	"testing"
	"time"

	"github.com/exonode/exonode/test/kit/level"
)

// TestLostDisk makes three machines of a cluster of three lose their disks, one after the other.
// Two of them lead at the time. Each returns at once, and the cluster must be whole again before
// the next loss.
func TestLostDisk(t *testing.T) {
	t.Parallel()
	leaders := []bool{false, true, true}
	if testing.Short() {
		leaders = leaders[1:2]
	}
	lost := 0
	o := Run(t, Config{Seed: 1, Nodes: 3, Dir: t.TempDir(), Whole: true, Silence: 30 * time.Second, Steps: func(c *cluster) {
		for _, leader := range leaders {
			if why := c.becomeWhole(2 * time.Minute); why != "" {
				c.problem("after %d lost disks the voters are not the nodes that run: %s", lost, why)
				c.describe()
				return
			}
			m := c.leading()
			if !leader {
				m = c.without(m)[0]
			}
			c.loseDisk(fault{kind: "lost-disk", count: 1, nodes: []int{m.at}})
			lost++
		}
	}})
	for _, p := range o.Problems {
		t.Error(p)
	}
	if lost != len(leaders) {
		t.Errorf("%d disks were lost", lost)
	}
}

// TestLostDisks loses disks along with other faults. Afterwards, the cluster must have replaced each of them.
func TestLostDisks(t *testing.T) {
	level.RaceNever(t)
	lostDisks().withBug(t, *bug).test(t)
}

func lostDisks() simulation {
	s := simulation{target: "sim-disks", enough: 10, wanted: []string{diskLost}}
	s.run = func(t *testing.T, seed uint64) seedResult {
		return Run(t, Config{
			Seed: seed, Dir: t.TempDir(), Bug: Bug(*bug), Length: time.Minute, Whole: true,
			Kinds: []string{"lost-disk", "partition", "crash", "transfer"},
			// A disk is lost only while the cluster is whole, so most attempts do nothing.
			Pace: time.Second, weights: map[string]int{"lost-disk": 40},
		}).result()
	}
	return s
}
