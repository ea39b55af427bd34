package cluster

import (
	"slices"
	"strings"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/wording"
)

// printRules prints the rules version in force. During an upgrade, it adds what the next version waits for.
func (v *clusterView) printRules(p *cli.Page) {
	if v.Rules == 0 { // a node of version 0.1
		return
	}
	newest := v.Rules
	var waits []string
	for _, m := range v.Members {
		newest = max(newest, m.Rules)
		name := v.name(m.ID)
		switch {
		case m.Suffrage == "none":
		case m.Rules == 0 && v.incompatible(m.ID):
			waits = append(waits, name+" "+wording.IncompatibleBuild)
		case m.Rules == 0 && m.Answers:
			waits = append(waits, name+" has not reported its build")
		case m.Rules == 0:
			waits = append(waits, name+" does not respond")
		case m.Rules <= v.Rules:
			waits = append(waits, name+" runs an older build")
		case m.HoldsRules:
			waits = append(waits, name+" runs with --hold-rules")
		}
	}
	p.Printf("rules    version %d", v.Rules)
	if newest > v.Rules && len(waits) > 0 {
		p.Printf("; version %d waits: %s", newest, cli.Visible(strings.Join(waits, ", ")))
	}
	p.Printf("\n")
}

// incompatible reports whether a member's build can't work with the others.
func (v *clusterView) incompatible(id string) bool {
	return slices.ContainsFunc(v.nodes, func(n health.Node) bool { return n.ID == id && n.State == "incompatible" })
}

// build returns the member's version, with the start of its revision if that is known.
func (m *memberView) build() string {
	if m.Build == "" || m.Build == "unknown" {
		return cli.OrDash(m.Version)
	}
	return cli.OrDash(m.Version) + "/" + m.Build[:min(len(m.Build), 7)]
}
