package health

import (
	"fmt"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// Upkeep returns what runs out, and which events weren't delivered, according to the node with the best view that reports
// it. It returns nil if no node does. If the answers come from several clusters, it uses the first that [Split] returns.
func Upkeep(answers []Answer) *exonodev1.Upkeep { return assemble(Split(answers)[0]).upkeep() }

func (c *cluster) upkeep() *exonodev1.Upkeep {
	best := c.view
	for _, a := range c.answers { // during an upgrade, the leader may be too old to report it
		if best.GetUpkeep() == nil && c.find(a.Status.GetNodeId()).working {
			best = a.Status
		}
	}
	return best.GetUpkeep()
}

// runningOut reports credentials, people and limits that run out.
func runningOut(c *cluster) (out []Problem) {
	for _, item := range c.upkeep().GetRunningOut() {
		out = append(out, runningOutProblem(item))
	}
	return out
}

func runningOutProblem(item *exonodev1.RunningOut) Problem {
	p := Problem{CodeRunningOut, Notice, item.GetNode(), item.GetProblem(), item.GetRemedy()}
	if item.GetWarning() {
		p.Severity = Warning
	}
	return p
}

// undelivered reports senders whose events were refused or slowed down. One forgotten job must not make the cluster degraded.
func undelivered(c *cluster) (out []Problem) {
	for _, u := range c.upkeep().GetUndelivered() {
		out = append(out, undeliveredProblem(u))
	}
	return out
}

func undeliveredProblem(u *exonodev1.Undelivered) Problem {
	p := Problem{CodeEventsRefused, Notice, "", u.GetProblem(), u.GetRemedy()}
	if u.GetSlowed() {
		p.Code = CodeEventsSlowed
	}
	return p
}

// policyGaps reports the items of the policy that don't do what they say. An upgrade alone must not make a cluster degraded.
func policyGaps(c *cluster) (out []Problem) {
	for _, g := range c.upkeep().GetEnforcement().GetGaps() {
		out = append(out, Problem{CodePolicyGap, Notice, "", g.GetProblem(), g.GetRemedy()})
	}
	return out
}

// keeping reports what the leader says about expiry and legal holds.
func keeping(c *cluster) (out []Problem) {
	for _, k := range c.upkeep().GetKeeping() {
		severity := Notice
		if k.GetWarning() {
			severity = Warning
		}
		text := k.GetProblem()
		if k.GetHold() != "" {
			text += fmt.Sprintf(" (hold %q)", k.GetHold())
		}
		out = append(out, Problem{Code(k.GetCode()), severity, "", text, k.GetRemedy()})
	}
	return out
}
