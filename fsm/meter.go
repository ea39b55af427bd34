package fsm

import (
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
)

// count adds an entry with a verdict to the meter, and reports whether it did. If a request or a
// permit let the event in, it was already counted when that was evaluated.
func (s *state) count(owner *gates.Owner, workspace, principal string, v *chain.Verdict, time int64) bool {
	if v == nil || v.Request != 0 || v.Permit != 0 || !s.gates.Counts() {
		return false
	}
	s.gates.CountIn(owner, workspace, principal, v.Gate, time)
	return true
}

// countedIn returns the workspace of the operation that an entry's verdict is about.
func (f *fact) countedIn() string {
	event, _ := about.Submitted(f.header, f.payload) // the fold has read the payload
	return event.Operation().Workspace
}

// countedIn returns the same as fact.countedIn will for the proposal's entry, request or denial.
func (p *Proposal) countedIn() string {
	return about.Event{Workspace: p.Workspace, Kind: p.Kind, Subject: p.Subject}.Operation().Workspace
}

// stands reports whether the verdict on a proposal still follows from the entries before it. It
// checks what rules read: how often a principal came to the gate, and the minute. The leader
// evaluates an event as if all commands in flight succeed, but some of their events may turn out to
// be in the chain already.
func (a *applier) stands(b *Batch, p *Proposal) bool {
	v := p.Verdict
	if v == nil || v.Profile != gates.RulesProfile {
		return true
	}
	now := max(b.Stamp, a.head.Time+1) // the entry's time
	if !gates.SameMinute(now, b.Stamp) {
		return false
	}
	for _, c := range v.Counts {
		if !a.state.gates.StandsIn(c, p.countedIn(), p.Principal, v.Gate, now) {
			return false
		}
	}
	return true
}

// Forecast is the view that rules will see once the events that a leader has in flight are applied.
// It counts these events, too. Only its owner may use it.
type Forecast struct {
	*View
	owner *gates.Owner
}

// Forecast returns a forecast that continues from v. If events are in flight, last is the previous
// forecast, and otherwise nil.
func (v *View) Forecast(last *Forecast) *Forecast {
	if !v.state.gates.Counts() {
		return &Forecast{View: v}
	}
	own := *v
	if last != nil {
		own.state.gates = own.state.gates.Remember(last.state.gates)
	}
	return &Forecast{&own, new(gates.Owner)}
}

// Expect counts a proposal that will be sealed at the given time, with its verdict.
func (f *Forecast) Expect(p *Proposal, now int64) {
	if f.state.gates.Counts() {
		f.state.count(f.owner, p.countedIn(), p.Principal, p.Verdict, now)
	}
}
