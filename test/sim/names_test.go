package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates/policyfile"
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
