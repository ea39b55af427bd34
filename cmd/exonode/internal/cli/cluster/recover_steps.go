package cluster

import "github.com/exonode/exonode/cmd/exonode/internal/cli"

// printSteps ends the report of a recovery that is done.
func (v *recoveryView) printSteps(p *cli.Page) {
	p.Printf("\nDone. These steps remain:\n\n")
	for i, step := range v.remainingSteps() {
		p.Printf("%d. %s\n", i+1, step)
	}
	guide := "docs/repair/recover.md"
	if v.Standby {
		guide = "docs/run/lose-a-site.md"
	}
	p.Printf("\n%s has the details.\n", guide)
}

// remainingSteps returns at most nine steps, with their further lines indented.
func (v *recoveryView) remainingSteps() (steps []string) {
	if len(v.Lost) > 0 {
		steps = append(steps, "Never start the nodes that were given up with their old data.")
	}
	if v.Standby {
		steps = append(steps,
			"Start the node as usual; it runs alone. Remove its setting standby, but keep its seeds.\n   If this is a copy for a rehearsal, start it only with --rehearsal, and stop here.",
			"Point your applications and `exonode backup follow` at it.")
	} else {
		steps = append(steps, "Start the node as usual; it runs alone.")
	}
	if v.Archived > 0 {
		steps = append(steps, "If the archive is lost, refill it from a backup (`exonode cluster refill-archive`).")
	}
	return append(steps,
		"Run `exonode status`, which says to which time the cluster went back. Repeat all later\n"+
			"   erasures, holds and revocations. Whenever a sender logs that it has caught up, repeat\n"+
			"   all erasures since that time, by filter: it may have brought their payloads back.",
		"Add further nodes, with empty data directories and without --bootstrap-expect.",
		"Give your verifiers a new trust file (`exonode trust export`).")
}
