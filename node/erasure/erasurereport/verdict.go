// Package erasurereport decides what the product says about an erasure: its verdict, what it leaves, and the page for the person
// who asked. It does no I/O. Decision 32 has the reasons.
package erasurereport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/text/plural"
)

// Copies is what a node has found out about the copies of erased payloads.
type Copies struct {
	// Gone has the time at which each member had deleted the payloads, or zero if it hasn't confirmed that.
	Gone []time.Time
	// Undated is set if those times say nothing about the erasure, as when all members have joined since.
	Undated bool
	// Entry has recorded the members' confirmation, or is 0.
	Entry uint64
	// Outside has the kinds of copy that the cluster can't delete.
	Outside []Remainder
	Backups Backups
	// BackupsFrom, if set, is the time from which Backups.Keep counts.
	BackupsFrom time.Time
}

// Backups says when the reported backups will have lost the payloads. The zero value means that nobody knows.
type Backups struct {
	// Keep is the time from the members' deletion until every backup with the payloads is due to go, or 0.
	Keep time.Duration
	// Obstacle says what someone must do instead.
	Obstacle BackupObstacle
}

// backupMargin is the time that a following backup may need to read a newer series back, before it deletes the older one.
const backupMargin = 24 * time.Hour

// Until returns the date to give for payloads that the members deleted at a time, or zero.
func (b Backups) Until(deleted time.Time) time.Time {
	if b.Keep <= 0 {
		return time.Time{}
	}
	return deleted.Add(b.Keep + backupMargin).UTC()
}

// BackupObstacle is a sentence for the erased person too, so it names no machine.
type BackupObstacle string

// The reasons why backups have no date.
const (
	BackupsByHand      BackupObstacle = "An operator must delete them by hand."
	BackupsNeedRepair  BackupObstacle = "An operator must first solve the backup's problem, which the ledger's status describes."
	BackupsNeedUpgrade BackupObstacle = "An operator must check them, or upgrade the nodes and the program that writes them."
	BackupsReplicated  BackupObstacle = "They are replicated to another store, where an operator must delete them."
	// BackupsDeleted needs no date.
	BackupsDeleted BackupObstacle = "An operator has reported that the known backups with the payloads are deleted."
)

const dateFormat = "2 January 2006"

// dayOf returns a date for a sentence. It names the zone, since the reader's own date can differ.
func dayOf(t time.Time) string { return t.UTC().Format(dateFormat) + " (UTC)" }

// Redacted reports whether the chain has all redactions that it will get, and at least one. Judge then needs the copies.
func Redacted(e *api.Erasure) bool {
	finished := e.State == api.ErasureDone || e.State == api.ErasurePreview && e.ToErase == 0
	return finished && e.Erased > 0
}

// Judge sets the verdict of an erasure, and adds the remainders among the copies.
func Judge(e *api.Erasure, copies Copies) {
	entries := plural.Long(e.Entries, "entry")
	switch {
	case e.State == api.ErasureWaiting:
		e.Verdict = pending("Nothing is erased yet. The erasure waits for approval, or for its waiting period.")
	case e.State == api.ErasureRunning:
		e.Verdict = pending("The erasure of " + entries + " is in progress.")
	case Redacted(e):
		judgeCopies(e, copies)
	case e.State == api.ErasureDone: // a hold came after the request
		e.Verdict = finished(e)
	}
}

func judgeCopies(e *api.Erasure, copies Copies) {
	for _, r := range copies.Outside {
		e.Remainders = append(e.Remainders, r.Uncounted())
	}
	deleted, confirmed := Deleted(copies.Gone)
	if !confirmed {
		unconfirmed := 0
		for _, gone := range copies.Gone {
			if gone.IsZero() {
				unconfirmed++
			}
		}
		where := "The nodes"
		if unconfirmed > 0 {
			where = fmt.Sprintf("%d of %s", unconfirmed, plural.Of(len(copies.Gone), "node"))
		}
		e.Verdict = pending(fmt.Sprintf("%s may still have the payloads of %s.", where, plural.Long(e.Erased, "entry")))
		return
	}
	v := finished(e)
	v.ConfirmedIn = copies.Entry
	if copies.Undated {
		v.Summary += undatedText(e)
	} else {
		v.Deleted = deleted.UTC()
	}
	from := cmp.Or(copies.BackupsFrom, deleted)
	v.BackupsUntil = copies.Backups.Until(from)
	v.Backups = copies.Backups.text(from)
	e.Verdict = v
}

// undatedText takes the place of the members' time.
func undatedText(e *api.Erasure) string {
	const unknown = " The ledger has no record of when the last node confirmed it."
	if e.Redacted.IsZero() || e.Later > 0 { // the summary then has the date already
		return unknown
	}
	return " The erasure ran on " + dayOf(e.Redacted) + "." + unknown
}

// Deleted returns when the last member had deleted the payloads, if all have. gone is as in Copies.
func Deleted(gone []time.Time) (last time.Time, confirmed bool) {
	if len(gone) == 0 || slices.ContainsFunc(gone, time.Time.IsZero) {
		return time.Time{}, false
	}
	return slices.MaxFunc(gone, time.Time.Compare), true
}

func (b Backups) text(deleted time.Time) string {
	if b.Keep > 0 {
		return "The due date for deleting the last known backup with the payloads is " + dayOf(b.Until(deleted)) + "."
	}
	if b.Obstacle == BackupsDeleted {
		return string(b.Obstacle)
	}
	const unknown = "Backups from before the erasure may still have the payloads. The ledger doesn't know until when. "
	return strings.TrimSpace(unknown + string(b.Obstacle))
}

// SelectorText says until when an erasure's selector is remembered, and why.
func SelectorText(until time.Time) string {
	return "The ledger keeps the search terms, encrypted, until " + dayOf(until) +
		". If a sender restores a matching event that a recovery has lost, it is recorded without its payload and names."
}

func pending(summary string) *api.ErasureVerdict {
	return &api.ErasureVerdict{Outcome: api.OutcomePending, Title: "Pending", Summary: summary}
}

func finished(e *api.Erasure) *api.ErasureVerdict {
	which := plural.Long(e.Entries, "entry")
	if e.Erased < e.Entries {
		which = plural.Grouped(e.Erased) + " of " + which
	}
	summary := "The payloads of " + which + " are erased from every node."
	switch {
	case e.Entries == 0 && !e.SelectorUntil.IsZero():
		summary = "The search found no entry to erase."
	case e.Erased == 0:
		summary = "Nothing could be erased."
	case e.Erased == 1:
		summary = "The payload of " + which + " is erased from every node."
	}
	if e.Later > 0 && !e.Redacted.IsZero() {
		summary += fmt.Sprintf(" This erasure ran on %s. A later request erased %s of the entries.", dayOf(e.Redacted), plural.Grouped(e.Later))
	}
	if !e.SelectorUntil.IsZero() {
		summary += " " + SelectorText(e.SelectorUntil)
	}
	if len(e.Remainders) > 0 {
		return &api.ErasureVerdict{Outcome: api.OutcomeSomethingLeft, Title: "Done, with something left", Summary: summary}
	}
	return &api.ErasureVerdict{Outcome: api.OutcomeDone, Title: "Done", Summary: summary}
}
