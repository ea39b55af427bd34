package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// Trial evaluates the verdicts of a chain again, as if another policy had been in force from the
// beginning, and collects those that would differ. Everything else stays as recorded: events that
// were denied have no consequences, and nobody is suspended. Use its Check as
// chain.VerifyOptions.Check, from entry 0 on.
type Trial struct {
	// From and To limit the entries whose verdicts are compared. To is exclusive.
	From, To uint64

	own    bool // try the chain's own policy, with its shadow rules enforced
	replay *Replay
	state  gates.State
	report TrialReport
	groups map[TrialGroup]int // index in report.Changes
}

// TrialReport is the result of a Trial.
type TrialReport struct {
	// Verdicts counts the verdicts that were compared. If a granted request or a permit let an
	// event through, the request or permit is counted instead. Events without a gate are counted
	// only if the other policy would refuse them.
	Verdicts uint64
	// Changes lists the verdicts that would differ, most frequent first.
	Changes []TrialChange
}

// TrialGroup is what the verdicts of a TrialChange have in common.
type TrialGroup struct {
	Gate, Kind string
	// Was is the recorded decision, or 0 if there was no gate. Would is the other policy's
	// decision, or 0 if it would refuse the event before its gate.
	Was, Would chain.Decision
	// Rules lists the IDs of the shadow rules that would have changed the decision, separated by
	// commas. It is "" if another policy is tried.
	Rules string
}

// TrialChange is a group of verdicts that would differ.
type TrialChange struct {
	TrialGroup
	Count uint64
	// Examples are the sequences of the first ones. Reasons explain the new decision for the first
	// of them.
	Examples []uint64
	Reasons  []string
}

// trialExamples is the maximum number of examples per TrialChange.
const trialExamples = 3

// NewTrial returns a Trial of a policy over entries [from, to). The policy must have passed Check.
func NewTrial(p *gates.Policy, from, to uint64) *Trial {
	return &Trial{From: from, To: to, replay: NewReplay(), state: gates.NewState(policyHash).Under(p), groups: make(map[TrialGroup]int)}
}

// NewShadowTrial returns a Trial of the policy in force before entry to. It shows what this policy
// would have decided if its shadow rules had been enforced, from entry from on or since the policy
// came into force.
func NewShadowTrial(from, to uint64) *Trial {
	return &Trial{From: from, To: to, own: true, replay: NewReplay(), groups: make(map[TrialGroup]int)}
}

// Report returns what was found so far.
func (t *Trial) Report() TrialReport {
	r := t.report
	r.Changes = slices.Clone(r.Changes)
	slices.SortStableFunc(r.Changes, func(a, b TrialChange) int { return cmp.Compare(b.Count, a.Count) })
	return r
}

// Check compares the next entry's verdict, and checks the entry as Replay does.
func (t *Trial) Check(e *chain.Entry) error {
	if v := e.Header.Verdict; v == nil || v.Request == 0 && v.Permit == 0 {
		if err := t.compare(e); err != nil {
			return err
		}
	}
	policy := t.replay.state.gates.PolicyRevision()
	if err := t.replay.Check(e); err != nil {
		return err
	}
	if t.own && policy != t.replay.state.gates.PolicyRevision() {
		t.From, t.report = max(t.From, e.Header.Sequence+1), TrialReport{}
		clear(t.groups)
	}
	return nil
}

func (t *Trial) compare(e *chain.Entry) error {
	h, v := &e.Header, e.Header.Verdict
	payload := payloadIn(e)
	about, err := subjectOf(h, payload)
	if err != nil {
		return replayError("entry %d: %w", h.Sequence, err)
	}
	event := eventOf(h, about)
	if t.own {
		t.state = t.replay.state.gates.Awake(t.state)
	} else {
		t.state = t.replay.state.gates.Supposing(t.state)
		if why := t.state.Refuses(event); why != "" {
			t.refuse(h, event.Action(), why)
			return nil
		}
	}
	if v == nil {
		v = &chain.Verdict{Decision: chain.Permit}
	}
	event.Declared = v.Declared
	if payload, ok := evaluatedPayload(e, about); ok {
		event.Facts = t.state.FactsOf(&event, payload)
	}
	again, gated, err := t.state.Verdict(event, nil)
	if err != nil || !gated && v.Gate != gates.GateEventSubmit {
		return err // if the event should have a gate, Replay reports it
	}
	if !gated {
		again.Decision = chain.Permit
	}
	t.state = t.state.Count(h.Principal, cmp.Or(v.Gate, again.Gate), h.Time)
	if h.Sequence < t.From || h.Sequence >= t.To {
		return nil
	}
	t.report.Verdicts++
	would, was := again.Decision, v.Decision
	if would == was || would == chain.Escalate && was == chain.Emergency {
		return nil // an emergency lets in what the policy would hold for approval
	}
	group := TrialGroup{Gate: v.Gate, Kind: event.Action(), Was: was, Would: would}
	if t.own {
		again.Reasons = slices.DeleteFunc(again.Reasons, func(r string) bool { return slices.Contains(v.Reasons, r) })
		group.Rules = strings.Join(again.Reasons, ", ")
	}
	t.add(group, h.Sequence, again.Reasons)
	return nil
}

// refuse records that the other policy would refuse an event before its gate.
func (t *Trial) refuse(h *chain.Header, kind, why string) {
	if h.Sequence < t.From || h.Sequence >= t.To {
		return
	}
	t.report.Verdicts++
	group := TrialGroup{Kind: kind}
	if v := h.Verdict; v != nil {
		group.Gate, group.Was = v.Gate, v.Decision
	}
	t.add(group, h.Sequence, []string{why})
}

func (t *Trial) add(g TrialGroup, seq uint64, reasons []string) {
	i, ok := t.groups[g]
	if !ok {
		i = len(t.report.Changes)
		t.groups[g] = i
		t.report.Changes = append(t.report.Changes, TrialChange{TrialGroup: g, Reasons: reasons})
	}
	c := &t.report.Changes[i]
	if c.Count++; len(c.Examples) < trialExamples {
		c.Examples = append(c.Examples, seq)
	}
}
