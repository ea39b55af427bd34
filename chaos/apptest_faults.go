package chaos

import (
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/chaos/history"
)

// This file decides which faults of an AppTest the program has met.

// UnmetFault is a planned fault that didn't test the program.
type UnmetFault struct {
	Fault string `json:"fault"`
	Why   string `json:"why"`
}

// activity is what the nodes saw of a program. It is zero if they saw nothing.
type activity struct {
	// first and last are the times of the program's first request, and of its last request or answer.
	first, last time.Duration
	lostAnswers bool
}

// Reasons why a program didn't meet a fault.
const (
	unmetLate  = "planned after the program's last request"
	unmetEarly = "over before the program's first request"
)

// meetings sorts the faults of a plan into those that the program met, and the others. A history doesn't name the
// steps of its faults, so each step takes the oldest remaining record of its kind.
func meetings(plan []Planned, h *history.History, active activity) (met []string, unmet []UnmetFault) {
	recorded := slices.Clone(h.Faults)
	missed := slices.Clone(h.Missed)
	for _, p := range plan {
		if !p.breaks() {
			continue
		}
		kind := p.Verb
		if changesMembers(kind) {
			kind = "members"
		}
		step := p.Action.String()
		i := slices.IndexFunc(recorded, func(f history.Fault) bool { return f.Kind == kind })
		j := slices.IndexFunc(missed, func(m history.Missed) bool { return m.Text == step })
		switch {
		case j >= 0 && (i < 0 || missed[j].At < recorded[i].At):
			unmet = append(unmet, UnmetFault{step, missed[j].Why})
			missed = slices.Delete(missed, j, j+1)
		case i < 0:
			unmet = append(unmet, UnmetFault{step, unmetLate})
		default:
			f := recorded[i]
			recorded = slices.Delete(recorded, i, i+1)
			if why := whyUnmet(&f, h.Faults, active); why != "" {
				unmet = append(unmet, UnmetFault{f.Text, why})
			} else {
				met = append(met, f.Text)
			}
		}
	}
	return met, unmet
}

// whyUnmet says why the program didn't meet one of the recorded faults. It returns "" if it did.
func whyUnmet(f *history.Fault, recorded []history.Fault, active activity) string {
	healedEarly := slices.ContainsFunc(recorded, func(h history.Fault) bool {
		heals := h.Kind == "heal" && (h.Mends == 0 || h.Mends == f.ID)
		return heals && f.At <= h.At && h.At < active.first
	})
	switch {
	case f.At > active.last:
		return unmetLate
	case healedEarly, f.Moment && f.At < active.first:
		return unmetEarly
	case f.Effect != nil && f.Effect.State != history.Effective:
		return f.Effect.Text
	case f.Kind == loseAnswers && !active.lostAnswers:
		return "no answer was lost"
	}
	return ""
}

// contradictedFaults describes the faults that didn't work, with their measurements.
func contradictedFaults(recorded []history.Fault) (texts []string) {
	for _, f := range recorded {
		if f.Effect != nil && f.Effect.State == history.Contradicted {
			texts = append(texts, fmt.Sprintf("%s (%s)", f.Text, f.Effect.Text))
		}
	}
	return texts
}
