package sim

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/history"
)

// TestStandby simulates three voters and a standby. First, only the standby suffers, which must leave the voters alone.
// Then all nodes get seeded faults. The standby must end with the same chain, and without a vote.
func TestStandby(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it")
	}
	distantStandby().withBug(t, *bug).test(t)
}

func distantStandby() simulation {
	s := simulation{target: "sim-standby", usual: 1}
	s.run = func(t *testing.T, seed uint64) seedResult {
		o := Run(t, Config{
			Seed: seed, Dir: t.TempDir(), Nodes: 3, Standby: true, Whole: true, Length: 10 * time.Second, Pace: time.Second,
			Steps: func(c *cluster) {
				c.troubleStandby()
				c.sufferSeeded()
				c.heal()
				c.checkStandbys()
			},
		})
		return seedResult{Problems: o.Problems, Failed: o.failedChecks(), Counts: o.Passed}
	}
	return s
}

// troubleStandby leaves the standby alone, or cuts, slows or crashes it. The voters must keep their leader, and
// acknowledge each event faster than the standby could hear of it.
func (c *cluster) troubleStandby() {
	const length = 5 * time.Second
	standby := c.all()[c.cfg.Nodes:]
	voters := c.without(standby[0])
	leader := c.leading()
	var probing sync.WaitGroup
	probing.Go(func() { c.probeVoters(voters, length) })
	f := fault{kind: "standby", length: length}
	switch c.cfg.Seed % 4 {
	case 0:
		time.Sleep(length)
	case 1:
		c.during(f, &wrong{cut: both(standby, voters)})
	case 2:
		slow := &wrong{delay: make(map[way]time.Duration)}
		for w := range both(standby, voters) {
			slow.delay[w] = time.Second
		}
		c.during(f, slow)
	case 3:
		c.crashFor(f, standby, length)
	}
	probing.Wait()
	if c.leading() != leader {
		c.problem("the standby's trouble has changed the leader")
	}
}

// probeVoters appends at each voter in turn, without retries. The usual clients would also go through the standby.
func (c *cluster) probeVoters(voters []*machine, length time.Duration) {
	const probes = 25
	cl := &client{c: c, id: 99, rng: c.rng(99)}
	for i := range probes {
		time.Sleep(length / probes)
		m := voters[i%len(voters)]
		e := cl.event()
		e.DeclaredEffect = nil // so that it needs no approval
		op := cl.begin(history.Append, "")
		op.Node = m.name
		op.Key = e.Key()
		op.Content = history.ContentOf(e)
		ack, err := m.running().append(e)
		op.Sequence = ack.Sequence
		op.Hash = ack.Hash
		cl.end(op, err)
		if took := c.rec.Now() - op.Call; err != nil || took >= standbyDistance {
			c.problem("with healthy voters, an append at %s took %v, and returned %v", m.name, took, err)
		}
	}
}

// checkStandbys checks that exactly the machines with --standby have that role, once autopilot has had its time.
func (c *cluster) checkStandbys() {
	time.Sleep(15 * time.Second)
	for _, m := range c.members() {
		l := m.running()
		if l == nil {
			continue
		}
		status, _ := l.node.Status(context.Background()) // a node that fails lists no members, and other checks find it
		for _, member := range configured(status.Members) {
			if member.NodeID == status.NodeID && member.Standby != m.standby {
				c.problem("%s is a %s, and its standby flag is %t", m.name, member.Suffrage, m.standby)
			}
		}
	}
}
