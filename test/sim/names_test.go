package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node"
)

// namesPolicy decides by the subject, and lets the events with a gate expire. Whether sim.warned reads a rate depends on
// the subject too.
const namesPolicy = `version: 1
environment: development
retain:
  - {what: agent.spawn, for: 60s}
protect:
  - {what: agent.spawn, if: "event.subject.matches('/asked$')", approvals: 1}
  - {what: agent.spawn, if: "event.subject.matches('/denied$')", deny: Not this one.}
rules:
  - {id: sim.warned, branch: executive, severity: warning, when: "gate == 'agent.spawn' && subject.endsWith('/warned') && rate(5) >= 1"}
  - {id: sim.blocked, branch: executive, severity: blocking, when: "gate == 'agent.spawn' && subject.endsWith('/blocked')"}
`

// withNamesPolicy returns a Config.Genesis.
func withNamesPolicy(erasable bool) func(*fsm.Genesis) {
	p, err := policyfile.Parse([]byte(namesPolicy))
	must(err)
	p.ErasableNames = erasable
	return func(g *fsm.Genesis) { found(g, &p) }
}

// The situations that a long run of TestNames must reach.
const (
	actorErased    = "an actor was erased"
	namesSwept     = "payloads expired"
	namelessDenial = "a denial omitted the names"
	requestErased  = "a request lost its names"
	approvedOn     = "an event was approved after the setting was switched on"
	approvedOff    = "an event was approved after the setting was switched off"
	approvedAsked  = "an event was approved that waited only because of its subject"
	namesInstalled = "a node installed a snapshot"
)

// TestNames is TestSim with actors and subjects, erasures and expiry. Two of three seeds begin with erasable names, and
// clients switch the setting while their requests wait. The checker names of chaos/check has the rules.
func TestNames(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; nothing expires in less than a minute")
	}
	erasableNames().withBug(t, *bug).test(t)
}

func erasableNames() simulation {
	s := simulation{target: "sim-names", usual: 1, enough: 10}
	s.wanted = []string{actorErased, namesSwept, namelessDenial, requestErased, approvedOn, approvedOff, approvedAsked, namesInstalled}
	s.run = func(t *testing.T, seed uint64) seedResult {
		beginsErasable := seed%3 != 0
		o := Run(t, Config{
			Seed: seed, Dir: t.TempDir(), Names: true, Genesis: withNamesPolicy(beginsErasable),
			Length: 100 * time.Second, Pace: 4 * time.Second,
		})
		plan := fmt.Sprintf("{beginsErasable:%t}", beginsErasable)
		return seedResult{Plan: plan, Problems: o.Problems, Failed: o.failedChecks(), Counts: once(reachedWithNames(o))}
	}
	return s
}

func reachedWithNames(o *Outcome) map[string]bool {
	reached := make(map[string]bool)
	if o.Final == nil {
		return reached
	}
	if o.Passed["installs"] > 0 {
		reached[namesInstalled] = true
	}
	on := false
	wasOn := make([]bool, len(o.Final.Entries))
	for _, e := range o.Final.Entries {
		wasOn[e.Sequence] = on
		switched := e.Verdict != nil && e.Verdict.Request != 0 && wasOn[e.Verdict.Request] != on
		switch {
		case e.Kind == catalog.KindGovernanceGenesis, e.Act() == history.Amend:
			on = strings.Contains(string(e.Payload), `"erasable_names":true`)
		case e.Kind == catalog.KindChainErase:
			reached[actorErased] = true
		case e.Kind == catalog.KindChainExpire:
			reached[namesSwept] = true
		case e.Kind == catalog.KindGovernanceDeny && on:
			reached[namelessDenial] = true
		case e.Kind == catalog.KindGovernanceEscalate && on && e.Redacted:
			reached[requestErased] = true
		case e.Kind == catalog.KindGovernanceApprove && strings.Contains(string(e.Payload), `"branch":""`):
			reached[approvedAsked] = true
		case switched && on:
			reached[approvedOn] = true
		case switched:
			reached[approvedOff] = true
		}
	}
	return reached
}

// TestFirstPolicyWaitsForRules checks that a cluster whose first policy has erasable names says why it can't begin while a
// member holds the rules back. It must write nothing meanwhile, and begin with the policy's rules version afterwards.
func TestFirstPolicyWaitsForRules(t *testing.T) {
	t.Parallel()
	cfg := Config{Seed: 4, Nodes: 3, Dir: t.TempDir(), Genesis: withNamesPolicy(true)}
	cfg.adapt = func(l *life, c *node.Config) { c.HoldRules = l.m.name == "n3" && l.m.lives == 1 }
	_, left := inBubble(t, func(t *testing.T) {
		c, err := newCluster(cfg.withDefaults())
		must(err)
		defer c.down()
		for _, m := range c.all() {
			must(m.boot())
		}
		if c.settled(15 * time.Second) {
			t.Fatal("the cluster has formed, although n3 holds the rules back")
		}
		said := ""
		for _, m := range c.all() {
			n := m.running().node
			said += n.Ready().Error() + "\n"
			if s, err := n.Status(t.Context()); err != nil || s.LastLogIndex > 6 {
				t.Errorf("the log of %s has grown to %d entries: %v", m.name, s.LastLogIndex, err)
			}
		}
		if !strings.Contains(said, "rules version 7") || !strings.Contains(said, "--hold-rules") {
			t.Errorf("no node names the cause:\n%s", said)
		}
		holder := c.all()[2]
		holder.stop()
		holder.start()
		if !c.settled(time.Minute) {
			t.Fatal("the cluster does not form")
		}
		if state := holder.running().node.View().Gates(); state.Rules() < gates.NamesRules || !state.Policy().ErasableNames {
			t.Errorf("the chain has rules version %d, and the policy %s", state.Rules(), state.Policy().Encode())
		}
	})
	if left != "" {
		t.Error(left)
	}
}
