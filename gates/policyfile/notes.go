package policyfile

import (
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
)

// Notes says which security operations one person can do alone under a policy, what its protection of rotations and
// promotions costs, and whether reading leaves an entry. None of that is a mistake.
func Notes(p *gates.Policy) (notes []string) {
	var open, immediate []string
	for _, o := range operations.All() {
		switch {
		case !o.Security || needsOthers(p, o):
		case o.Way == operations.Immediate:
			immediate = append(immediate, o.Action)
		default:
			open = append(open, o.Action+" ("+o.Name+")")
		}
	}
	if open != nil {
		notes = append(notes, "one person alone can "+strings.Join(open, ", "))
	}
	notes = append(notes, "no approval can be required to "+strings.Join(immediate, ", "))
	notes = append(notes, guardedNotes(p)...)
	return append(notes, readingNote(p))
}

func guardedNotes(p *gates.Policy) []string {
	names := joined(operations.Selected(p))
	if names == "" {
		return nil
	}
	return []string{"no emergency can skip the approval of " + names + ", not even after a break-in"}
}

// needsOthers reports whether one person can never do an operation alone.
func needsOthers(p *gates.Policy, o operations.Operation) bool {
	if o.Way == operations.Guarded {
		unconditional := func(x gates.Protection) bool { return x.What == o.Name && x.If == "" }
		return operations.Forbids(p, o.Name) || operations.Guards(p, o.Name) && slices.ContainsFunc(p.Protect, unconditional)
	}
	if gates.ActOf(catalog.SystemWorkspace, o.Name).Gate == "" {
		return false
	}
	decision := decisionOn(p, o.Name)
	waitsForOthers := decision == chain.Escalate && !selfApproved(p) && o.Way != operations.Immediate
	return waitsForOthers || decision == chain.Deny || alwaysProtects(p, o.Name)
}

func readingNote(p *gates.Policy) string {
	const reading = "reading, exporting or backing up the whole ledger "
	if len(p.ReadLogging) == 0 {
		return reading + "leaves no entry. To record who reads a workspace, list it under read_logging"
	}
	return reading + "through the API leaves an entry only for the workspaces under read_logging: " + joined(p.ReadLogging)
}
