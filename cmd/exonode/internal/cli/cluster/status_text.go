package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
)

// chooseForm makes the text brief, unless the user wants the details.
func (v *clusterView) chooseForm(details bool) { v.brief = !details }

func (v *clusterView) print(p *cli.Page) {
	p.Printf("%s\n", cli.Visible(v.Health.Summary))
	if len(v.Clusters) > 0 {
		v.printClusters(p)
		return
	}
	if v.brief {
		printOnScreen(p, v.Health.Items, cli.Render(v.printFacts))
		return
	}
	for _, problem := range v.Health.Problems {
		printProblem(p, problem)
	}
	v.printFacts(p)
}

// printFacts prints everything below the problems.
func (v *clusterView) printFacts(p *cli.Page) {
	v.printRecoveries(p)
	leader := "unknown"
	for _, m := range v.Members {
		if v.Leader != "" && m.ID == v.Leader {
			leader = strings.TrimSpace(m.Name + " " + m.ID)
			if v.Health.State == health.Down && v.Health.Working == 0 {
				leader = "none (last: " + leader + ")"
			}
		}
	}
	ready := "ready"
	if !v.Ready {
		ready = "not ready: " + v.NotReady
	}
	p.Printf("\n")
	if !v.brief || !v.Ready {
		p.Printf("node     %s at %s, %s\n", v.Node, v.Address, ready)
	}
	p.Printf("leader   %s\n", leader)
	switch {
	case v.Health.Limited:
		v.Head.Print(p)
	case v.brief:
		v.printBrief(p)
	default:
		v.printDetails(p)
	}
	if d := v.Docket; d != nil {
		p.Printf("waiting  %s, ", plural.Of(d.Requests, "request"))
		if d.DanglingPermits > 0 {
			p.Printf("%s (expired without an outcome), ", plural.Of(d.DanglingPermits, "dangling permit"))
		}
		p.Printf("%s (%d overdue)", plural.Of(d.Reviews, "review"), d.OverdueReviews)
		if d.Partial {
			p.Printf(", of those that you may see")
		}
		p.Printf("\n")
		for _, q := range d.Nodes {
			p.Printf("         request %d: %s\n", q.Request, cli.Visible(q.Title))
		}
	}
	p.Printf("\n")
	if v.brief {
		omit := []string{"STATE", "APPLIED", "PEER"}
		if !slices.ContainsFunc(v.Members, func(m memberView) bool { return m.Gossip != "alive" || !m.Answers }) {
			omit = append(omit, "GOSSIP")
		}
		printMembers(p, v.Members, omit...)
		return
	}
	printMembers(p, v.Members)
}

func (v *clusterView) printBrief(p *cli.Page) {
	p.Printf("chain    %s\nentries  %d\n", v.Head.Chain, v.Head.Size)
	v.printCatchUp(p)
	final := v.Final
	final.Problem = "" // an item has it, or its cause
	final.Refusals = maps.Clone(final.Refusals)
	for _, m := range v.Members {
		if !m.Answers {
			delete(final.Refusals, m.ID)
		}
	}
	final.print(p, v.name)
	v.printRules(p)
	v.printSpace(p)
	v.printActivity(p)
}

func (v *clusterView) printDetails(p *cli.Page) {
	p.Printf("term     %d, commit index %d\n", v.Term, v.Commit)
	v.printCatchUp(p)
	v.Head.Print(p)
	v.Final.print(p, v.name)
	v.printRules(p)
	v.printStorage(p)
	v.printActivity(p)
}

func (v *clusterView) printCatchUp(p *cli.Page) {
	if v.CatchUp != nil {
		p.Printf("catch-up %d of %d entries\n", v.CatchUp.Have, v.CatchUp.Want)
	}
}

// printActivity prints the lines that only some clusters have, such as those of backups and destinations.
func (v *clusterView) printActivity(p *cli.Page) {
	v.printArchive(p)
	v.printIndex(p)
	v.printBusiest(p)
	v.printBackups(p)
	for _, m := range v.Members {
		if m.Standby {
			p.Printf("standby  %s %s\n", cli.Visible(v.name(m.ID)), m.Lacks.Describe())
		}
	}
	for _, d := range v.Destinations {
		d.print(p)
	}
}

// printMembers prints the table of members, without the columns whose headings are in omit.
func printMembers(p *cli.Page, members []memberView, omit ...string) {
	rows := [][]string{{"NAME", "ID", "ROLE", "GOSSIP", "STATE", "APPLIED", "ENTRIES", "LAG", "API", "PEER", "BUILD"}}
	for _, m := range members {
		role := m.Suffrage
		if m.Standby {
			role = "standby"
		}
		if m.Leader {
			role = "leader"
		}
		if m.Removing {
			role += ", removing"
		}
		rows = append(rows, []string{
			cli.OrDash(m.Name), m.ID, role, cli.OrDash(m.Gossip), cli.OrDash(m.State), numberOrDash(m.Applied), numberOrDash(m.Size),
			numberOrDash(m.Lag), cli.OrDash(m.APIAddr), cli.OrDash(m.PeerAddr), m.build(),
		})
	}
	for _, heading := range omit {
		column := slices.Index(rows[0], heading)
		for i := range rows {
			rows[i] = slices.Delete(rows[i], column, column+1)
		}
	}
	p.Table(rows)
}

func numberOrDash(n *uint64) string {
	if n == nil {
		return "-"
	}
	return fmt.Sprint(*n)
}
