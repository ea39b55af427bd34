package events

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// askPurgeEvery is the interval for asking the members about their progress.
const askPurgeEvery = 200 * time.Millisecond

// copiesView says which copies of erased payloads are gone, and which remain.
type copiesView struct {
	Members []client.Purge `json:"members"`
	// Archives is empty if there is none, or if OutOfReach says that the node could not search.
	Archives []client.ArchivePurge `json:"archives,omitempty"`
	// Complete is set if no member's disk and no permit still has the payloads.
	Complete bool `json:"complete"`
	// OutOfReach lists where the payloads may still exist.
	OutOfReach []string `json:"out_of_reach"`

	// undated is set if the members' times say nothing about the erasure.
	undated bool
}

// fitTimesTo hides the members' times if a verdict says that the erasure's is unknown. They would suggest a later date.
func (v *copiesView) fitTimesTo(verdict *api.ErasureVerdict) {
	v.undated = verdict != nil && verdict.Outcome != api.OutcomePending && verdict.Deleted.IsZero()
	if !v.undated {
		return
	}
	for _, m := range v.Members {
		if i := slices.Index(v.OutOfReach, copiesOfDisk(m)); i >= 0 {
			v.OutOfReach[i] = diskCopies + orNode(m) + " made before it was done"
		}
	}
}

// awaitCopies waits until the members that respond have deleted the payloads, or ctx ends. first is the oldest erased
// entry, and newest the last redaction. kept describes the copies that the chain keeps, which make the result incomplete.
func awaitCopies(ctx context.Context, a *cli.App, c *client.Client, first, newest uint64, kept []string) (v copiesView, err error) {
	if err := awaitPurge(ctx, a, c, newest); err != nil {
		return v, err
	}
	return findCopies(ctx, a, c, first, newest, kept)
}

// findCopies is like awaitCopies, but doesn't wait.
func findCopies(ctx context.Context, a *cli.App, c *client.Client, first, newest uint64, kept []string) (v copiesView, _ error) {
	ask, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.Timeout)
	defer cancel()
	copies, err := c.Copies(ask, first, newest)
	if err != nil {
		return v, err
	}
	v.Members = copies.Members
	v.Archives = copies.Archives
	onSomeDisk := slices.ContainsFunc(v.Members, func(m client.Purge) bool { return m.Gone.IsZero() })
	v.Complete = len(kept) == 0 && !onSomeDisk
	v.OutOfReach = slices.Concat(kept, outOfReach(copies))
	return v, nil
}

// outOfReach lists where the payloads may still exist.
func outOfReach(copies client.Copies) []string {
	places := copies.OutOfReach
	if !copies.Searched {
		places = append(places, "the disks of nodes that were removed from the cluster, state that nodes have set aside, and destinations of "+
			"forwarded entries: the node can't name them, since you may not read the workspace system")
	}
	for _, m := range copies.Members {
		places = append(places, copiesOfDisk(m))
	}
	return append(places, "audit reports and extracts made before the erasure", "copies that clients keep")
}

const diskCopies = "backups, exports and copies of the disk of "

// copiesOfDisk says which copies of a member's disk have the payloads.
func copiesOfDisk(m client.Purge) string {
	if m.Gone.IsZero() {
		return diskCopies + orNode(m) + " made before it is done"
	}
	return diskCopies + orNode(m) + " made before " + wholeSecond(m.Gone)
}

// wholeSecond formats a time, rounded up to a whole second.
func wholeSecond(t time.Time) string {
	return t.Add(time.Second - 1).UTC().Truncate(time.Second).Format(time.RFC3339)
}

// awaitPurge returns once all members that respond are done, or ctx ends.
func awaitPurge(ctx context.Context, a *cli.App, c *client.Client, sequence uint64) error {
	told := make(map[string]bool)
	for {
		ask, cancel := context.WithTimeout(context.WithoutCancel(ctx), a.Timeout)
		members, err := c.Purged(ask, sequence)
		cancel()
		if err != nil {
			return err
		}
		busy := false
		for _, m := range members {
			if m.Answers && m.Gone.IsZero() {
				busy = true
			}
			if !m.Gone.IsZero() && !told[m.NodeID] {
				told[m.NodeID] = true
				a.Note("%d of %d: deleted from the disk of %s", len(told), len(members), orNode(m))
			}
		}
		if !busy {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(askPurgeEvery):
		}
	}
}

func orNode(m client.Purge) string { return cmp.Or(m.Name, m.NodeID) }

// printCopies prints the result. stays says what the chain keeps.
func (v *copiesView) printCopies(p *cli.Page, stays []string) {
	rows := [][]string{{"NODE", "NAME", "DELETED BY"}}
	for _, m := range v.Members {
		gone := "pending: the node is down, and will delete them when it returns"
		switch {
		case v.undated:
			gone = "deleted, at an unknown time"
		case !m.Gone.IsZero():
			gone = wholeSecond(m.Gone)
		case m.Problem != "":
			gone = "pending: " + m.Problem
		case m.Answers:
			gone = "pending: in progress"
		}
		rows = append(rows, []string{m.NodeID, cli.OrDash(m.Name), gone})
	}
	p.Table(rows)
	for _, archive := range v.Archives {
		state := "deleted"
		if !archive.Done {
			state = "pending: " + archive.Problem
		}
		p.Printf("archive %s: %s\n", cli.Visible(archive.Location), cli.Visible(state))
	}
	if len(stays) > 0 {
		p.Printf("stays in the chain:\n  %s\n", strings.Join(stays, "\n  "))
	}
	p.Printf("out of reach:\n")
	for _, place := range v.OutOfReach {
		p.Printf("  %s\n", cli.Visible(place))
	}
}
