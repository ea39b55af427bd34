package history

import "time"

// Effect is what the lab has measured of a fault.
type Effect struct {
	State EffectState `json:"state"`
	// Text describes the measurement for people: "none of 40 probes crossed".
	Text string `json:"text"`
}

// EffectState says whether a fault did what its name says.
type EffectState string

// The states.
const (
	Effective EffectState = "effective"
	// NoEffect means that nothing met the fault, as when a node never writes to a failing store.
	NoEffect EffectState = "none"
	// Contradicted means that something happened which the fault should have prevented. The lab itself is then broken.
	Contradicted EffectState = "contradicted"
)

// Label introduces the effect's text.
func (e Effect) Label() string {
	return map[EffectState]string{Effective: "measured", NoEffect: "no effect", Contradicted: "CONTRADICTED"}[e.State]
}

// Counts reports whether a fault counts as one: it had an effect, or is of a kind that needs no measurement.
func (f *Fault) Counts() bool { return f.Effect == nil || f.Effect.State == Effective }

// Want is something that must happen during a fault, in the words of a scenario.
type Want string

// The things that a scenario can expect.
const (
	WantWrites     Want = "writes"
	WantNoWrites   Want = "no writes"
	WantNewLeader  Want = "new leader"
	WantSameLeader Want = "same leader"
)

// Expectation is what a scenario demands of one fault.
type Expectation struct {
	Want Want `json:"want"`
	// On limits WantNoWrites to the chains of some nodes.
	On []string `json:"on,omitempty"`
	// Fault describes the fault. From is when all nodes had it, and Until when its repair began. Both are 0 if it didn't happen.
	Fault string        `json:"fault"`
	From  time.Duration `json:"from"`
	Until time.Duration `json:"until"`
	// Leader led in Term just before the fault. It is "" if no node did.
	Leader string `json:"leader,omitempty"`
	Term   uint64 `json:"term,omitempty"`
}

// Measured sets the effect of the fault with an ID.
func (r *Recorder) Measured(id int, e Effect) { r.locked(func() { r.h.Faults[id-1].Effect = &e }) }

// Expect adds an expectation.
func (r *Recorder) Expect(e Expectation) {
	r.locked(func() { r.h.Expectations = append(r.h.Expectations, e) })
}

// At converts a time to one since the start of the run.
func (r *Recorder) At(t time.Time) time.Duration { return t.Sub(r.began) }

// Inconclusive reports whether the run proves nothing, although no checker found a problem.
func (r *Result) Inconclusive() bool {
	found := false
	for _, v := range r.Verdicts {
		if !v.OK && !v.Inconclusive {
			return false
		}
		found = found || v.Inconclusive
	}
	return found
}
