package nodes

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// printWrong says what is wrong with a lab. Without a fault, the cluster may still be electing a leader, or be broken.
func printWrong(p *cli.Page, s *chaos.LabStatus) {
	wrong := slices.Concat(injected(s), unexplained(s), s.Ailing, observed(s))
	if len(wrong) == 0 {
		p.Printf("\nNothing is wrong with the links, and all nodes are ready and agree on the leader.\n")
		return
	}
	p.Printf("\nWrong:\n")
	for _, line := range wrong {
		p.Printf("  %s\n", cli.Visible(line))
	}
}

// unexplained describes the links that carry nothing, although no fault names either end.
func unexplained(s *chaos.LabStatus) (lines []string) {
	sound := func(name string) bool {
		return !alreadyListed(s, name) && !slices.Contains(s.Gone, name) && name != chaos.App
	}
	for _, from := range s.Sample.Nodes {
		for _, to := range s.Sample.Cut[from.Name] {
			if sound(from.Name) && sound(to) {
				lines = append(lines, fmt.Sprintf("no probe from %s reaches %s, although that link has no fault", from.Name, to))
			}
		}
	}
	return lines
}

// injected describes the faults in effect.
func injected(s *chaos.LabStatus) (lines []string) {
	for _, f := range s.Faults {
		line := fmt.Sprintf("%s (fault %d", f.Text, f.ID)
		if !f.Until.IsZero() {
			line += fmt.Sprintf(", heals in %v", max(time.Until(f.Until).Round(time.Second), time.Second))
		}
		lines = append(lines, line+")")
		if e := f.Effect; e != nil {
			lines = append(lines, "  "+e.Label()+": "+e.Text)
		}
	}
	for _, name := range s.Damaged {
		lines = append(lines, name+" is damaged, and has not completed its repair")
	}
	return lines
}

// observed describes what the members' answers show.
func observed(s *chaos.LabStatus) (lines []string) {
	isGone := func(n history.NodeSample) bool { return slices.Contains(s.Gone, n.Name) }
	members := slices.DeleteFunc(slices.Clone(s.Sample.Nodes), isGone)
	var leaders []string
	for _, n := range members {
		if n.Leads {
			leaders = append(leaders, n.Name)
		}
	}
	switch {
	case len(leaders) == 0:
		lines = append(lines, "no node says that it leads; if that lasts, run `exonode status`")
	case len(leaders) > 1:
		lines = append(lines, "several nodes say that they lead: "+strings.Join(leaders, ", "))
	}
	for _, n := range members {
		if problem := problemOf(n, leaders); problem != "" && !alreadyListed(s, n.Name) {
			lines = append(lines, n.Name+" "+problem)
		}
	}
	return lines
}

// problemOf returns what is wrong with a member, or "". leaders are the nodes that say that they lead.
func problemOf(n history.NodeSample, leaders []string) string {
	switch {
	case !n.Answered:
		return "does not answer"
	case n.NotReady != "":
		return "is not ready: " + n.NotReady
	case n.Warning != "":
		return "warns: " + n.Warning
	case n.Leads || len(leaders) == 0:
		return ""
	case n.Leader == "":
		return "has no leader"
	case !slices.Contains(leaders, n.Leader):
		return "follows " + n.Leader + ", which doesn't say that it leads"
	}
	return ""
}

// alreadyListed reports whether a fault, damage or ailment names a node.
func alreadyListed(s *chaos.LabStatus, name string) bool {
	faulted := slices.ContainsFunc(s.Faults, func(f chaos.LabFault) bool { return slices.Contains(f.Nodes, name) })
	ailing := slices.ContainsFunc(s.Ailing, func(line string) bool { return strings.HasPrefix(line, name+" ") })
	return faulted || ailing || slices.Contains(s.Damaged, name)
}
