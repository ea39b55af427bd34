package gates

import (
	"errors"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/statecodec"
)

// NamesRules lets a policy make the actors and subjects of events erasable. See docs/decisions/0025-erasable-names.md.
const NamesRules = 7

// ErasesNames reports whether the policy puts an event's actor and subject into its envelope.
func (book rulebook) ErasesNames(workspace, kind string) bool {
	return book.policy != nil && book.policy.ErasableNames && chain.CanEraseNames(workspace, kind)
}

// HadErasableNames reports whether the policy in force, or an earlier one, makes names erasable.
func (book rulebook) HadErasableNames() bool { return book.hadErasableNames }

// codeErasableNames codes whether any names are erasable, and then the same for each request.
func (s *State) codeErasableNames(c *statecodec.Coder) {
	c.Bool(&s.hadErasableNames)
	for _, r := range s.docket.requests {
		c.Bool(&r.ErasableNames)
	}
}

// errRecordedFailure stands for the error with which a rule failed when the subject was known.
var errRecordedFailure = errors.New("the rule failed")

// firesWithoutSubject evaluates a rule again, although it reads a subject that is gone. If the outcome depends on the
// subject, it is the recorded one. The subject also decided which counts the rule read, but not their values.
func (now *evaluation) firesWithoutSubject(c *compiled, id string, recorded *chain.Verdict) (bool, error) {
	before := len(now.counts.used)
	fires, err := c.Fires(&now.facts)
	now.counts.used = now.counts.used[:before]
	for _, count := range recorded.Counts {
		if slices.Contains(c.Reads(), count.Name) {
			now.counts.read(count.Name)
		}
	}
	if err == nil {
		return fires, nil
	}
	i := slices.IndexFunc(recorded.Rules, func(o chain.RuleOutcome) bool { return o.ID == id })
	if i >= 0 && recorded.Rules[i].Failed {
		return false, errRecordedFailure
	}
	return i >= 0, nil
}

// read reads a count by its name, as a rule would.
func (c *counted) read(name string) {
	if of, isRate := parseRate(name); isRate {
		c.rate(of)
		return
	}
	c.First()
}

// RulesOnSubject returns how many rules read the subject of an event at a gate.
func (s State) RulesOnSubject(gate string) int {
	if s.enforced == nil {
		return 0
	}
	conditions := s.enforced.compile()
	return count(s.enforced.holdable(gate), func(i *int) bool {
		c := &conditions[*i]
		return c.err == nil && c.ReadsSubject()
	})
}
