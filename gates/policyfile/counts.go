package policyfile

import (
	"slices"
	"strings"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/celexpr"
)

// SplitCounts returns the difference that neither document shows, for an amendment in a state whose SplitsCounts is true.
// It is empty unless a rule of the new policy reads a count.
func SplitCounts(next *gates.Policy) []Difference {
	if !slices.ContainsFunc(next.Rules, counts) {
		return nil
	}
	var ids []string
	for _, r := range next.Rules {
		r.When = strings.ReplaceAll(r.When, "rate_all", "")
		if counts(r) {
			ids = append(ids, r.ID)
		}
	}
	to := "each workspace apart, starting at 0 (see rate in docs/govern/GATES.md)"
	if len(ids) > 0 {
		to += "; these rules then miss a submitter's events in other workspaces: " + strings.Join(ids, ", ")
	}
	return []Difference{{Path: "counts", From: "all workspaces together", To: to}}
}

func counts(r gates.Rule) bool { return celexpr.NeedsOf(r.When) != celexpr.Needs{} }
