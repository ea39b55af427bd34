package chaos

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	// maxSteps is the number of faults that a script remembers.
	maxSteps = 500
	// longestWait limits the time between two changes in a saved scenario. People leave labs alone for hours.
	longestWait = 20 * time.Second
	// leadIn and leadOut are the times before the first change and after the last one.
	leadIn, leadOut = 2 * time.Second, 5 * time.Second
)

// script records the faults of a session, and writes them as a scenario.
type script struct {
	nodes int // at the start
	steps []step
}

// step is a fault in a script.
type step struct {
	id     int // of the Active; 0 for an instantaneous action
	action Action
	// leader is Step.Leader.
	leader string
	// named is the action with the names of its nodes, and text describes it.
	named, text string
	// until is zero while the fault is in effect.
	at, until time.Time
}

// resolved returns the action with the names of its nodes in place of selectors, and without a duration.
func (a *Active) resolved() Action {
	out := a.Action
	out.Groups = a.groups
	out.For = 0
	return out
}

// stepsOf returns the steps of a fault. Stopped nodes can be started one by one, so each gets its own step.
func stepsOf(a Active, all []string) (steps []step) {
	if !stepPerNode(a.Verb) {
		meant := byRole(a.resolved(), a.leader)
		for i, selectors := range a.Groups {
			if slices.Contains(selectors, All) {
				meant.Groups[i] = selectors
			}
		}
		return []step{{id: a.ID, action: meant, leader: a.leader, named: a.resolved().String(), text: a.Text, at: a.since}}
	}
	// The leader comes first, and only the first step names it. The others may find the cluster without one.
	leader := a.leader
	followers := without(a.Nodes, []string{leader})
	for _, name := range append(without(a.Nodes, followers), followers...) {
		one := a
		one.Nodes = []string{name}
		one.groups = [][]string{{name}}
		named := one.resolved()
		steps = append(steps, step{id: a.ID, action: byRole(named, leader), leader: leader, named: named.String(), text: one.say(all), at: a.since})
		leader = ""
	}
	return steps
}

// stepPerNode reports whether each node of a fault gets its own step.
func stepPerNode(verb string) bool { return slices.Contains([]string{"kill", "pause", "crash"}, verb) }

// same reports whether two steps are the same fault. A fault stays the same if it reaches a node that joins.
func (s step) same(other step) bool {
	return s.id == other.id && (s.named == other.named || !stepPerNode(s.action.Verb))
}

// follow compares the script with the faults in effect. It records and returns what has changed.
func (s *script) follow(now time.Time, active []Active, all []string) (moments []Moment) {
	var current []step
	for _, a := range active {
		current = append(current, stepsOf(a, all)...)
	}
	for i := range s.steps {
		if st := &s.steps[i]; st.until.IsZero() && !slices.ContainsFunc(current, st.same) {
			st.until = now
			moments = append(moments, Moment{At: now, Kind: momentHeal, Text: "healed: " + st.text})
		}
	}
	if len(moments) > 1 && len(current) == 0 {
		moments = []Moment{{At: now, Kind: momentHeal, Text: "healed everything"}}
	}
	for _, st := range current {
		if !slices.ContainsFunc(s.steps, func(old step) bool { return old.until.IsZero() && st.same(old) }) {
			s.add(st)
			moments = append(moments, Moment{At: st.at, Kind: momentFault, Text: st.text, Action: st.named})
		}
	}
	return moments
}

// add adds a step. If the script is full, it forgets the oldest fault that has ended.
func (s *script) add(st step) {
	if i := slices.IndexFunc(s.steps, func(old step) bool { return !old.until.IsZero() }); i >= 0 && len(s.steps) >= maxSteps {
		s.steps = slices.Delete(s.steps, i, i+1)
	}
	s.steps = append(s.steps, st)
}

// restart forgets the faults that have ended. Those in effect begin again at now.
func (s *script) restart(now time.Time) {
	s.steps = slices.DeleteFunc(s.steps, func(st step) bool { return !st.until.IsZero() })
	for i := range s.steps {
		s.steps[i].at = now
	}
}

// file returns the script as a scenario. Faults that are still in effect end at now.
func (s *script) file(now time.Time) ([]byte, error) {
	if len(s.steps) == 0 {
		return nil, errors.New("there is nothing to save: the lab has had no fault yet")
	}
	steps := slices.Clone(s.steps)
	slices.SortStableFunc(steps, func(a, b step) int { return a.at.Compare(b.at) })
	var changes []time.Time
	for i := range steps {
		if steps[i].until.IsZero() {
			steps[i].until = now
		}
		changes = append(changes, steps[i].at, steps[i].until)
	}
	// Changes keep their order, since a node can't get a fault before its previous one is healed.
	slices.SortFunc(changes, time.Time.Compare)
	const tick = 100 * time.Millisecond
	offsets := map[time.Time]time.Duration{changes[0]: leadIn}
	end := leadIn
	for i, at := range changes[1:] {
		if gap := at.Sub(changes[i]); gap > 0 {
			end += min(max(gap.Round(tick), tick), longestWait)
		}
		offsets[at] = end
	}
	file := fmt.Appendf(nil, "title: Lab session of %s\nabout: Saved from a lab. Waits of more than %v were shortened.\nnodes: %d\nlength: %v\nsteps:\n",
		steps[0].at.Format("2 January 2006, 15:04 MST"), longestWait, s.nodes, end+leadOut)
	for _, st := range steps {
		file = fmt.Appendf(file, "- {at: %v, do: %q", offsets[st.at], st.action)
		if lasts := offsets[st.until] - offsets[st.at]; lasts > 0 {
			file = fmt.Appendf(file, ", for: %v", lasts)
		}
		if st.leader != "" {
			file = fmt.Appendf(file, ", leader: %s", st.leader)
		}
		file = append(file, "}\n"...)
	}
	if _, err := ParseScenario(file); err != nil {
		return nil, fmt.Errorf("this session can't be run again: %s", err) //nolint:errorlint // it isn't the caller's ErrAction
	}
	return file, nil
}
