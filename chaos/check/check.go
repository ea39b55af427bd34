// Package check evaluates a run. From what the clients did and saw, and from the final state of the
// nodes, it computes a verdict for each promise that the cluster makes.
//
// The checkers are pure functions, except that Porcupine has a time limit. Their time and memory
// are almost linear in the history, so millions of operations take seconds. A checker without any
// data proves nothing, and fails. The package runs no cluster and draws no report; the caller of
// [Evaluate] does.
package check

import (
	"slices"
	"time"

	"github.com/exonode/exonode/chaos/history"
)

// The names of the checkers, as in history.Verdict.
const (
	Acknowledged  = "acknowledged"
	AtMostOnce    = "at-most-once"
	RealTimeOrder = "real-time-order"
	Linearizable  = "linearizable"
	Porcupine     = "porcupine"
	Session       = "session"
	Heads         = "heads"
	Watches       = "watches"
	Replicas      = "replicas"
	Verdicts      = "verdicts"
	Approvals     = "approvals"
	Redactions    = "redactions"
	Progress      = "progress"
	Recovery      = "recovery"
	Workload      = "workload"
	Repairs       = "repairs"
	Names         = "names"
	Site          = "site"
	Effects       = "effects"
	Expectations  = "expectations"
)

// Limits are the minimum requirements for progress. The comment of each field gives its default.
type Limits struct {
	// Replicas is the minimum number of identical nodes at the end. Default: 1.
	Replicas int `yaml:"replicas"`
	// Overall applies to the whole run. Default: 1 append per second, 30 s of silence.
	Overall Bound `yaml:"overall"`
	// Fault applies to each fault until it is healed. ByKind replaces it for faults of a kind.
	// Default: no rate, 30 s of silence. Phases without an end of their own (calm, heal, restart
	// and instantaneous faults) last until the next fault or repair.
	Fault  Bound            `yaml:"fault"`
	ByKind map[string]Bound `yaml:"by_kind"`
	// Least is the minimum number of successful operations by kind. Default: one append, head,
	// lookup and get.
	Least map[history.Kind]int `yaml:"least"`
	// SiteLoss is how long before the loss of the site a lost event may have been acknowledged. Default: 1 s.
	SiteLoss time.Duration `yaml:"site_loss"`
}

// Bound is a minimum of progress. A nil field has its default; 0 is a valid bound.
type Bound struct {
	// Rate is the minimum of acknowledged appends per second. It doesn't apply to faults shorter
	// than a second.
	Rate *float64 `yaml:"rate"`
	// Silence is the longest time without an acknowledged append. For a fault, every silence that
	// overlaps it counts in full.
	Silence *time.Duration `yaml:"silence"`
}

func (b Bound) or(d Bound) Bound {
	if b.Rate == nil {
		b.Rate = d.Rate
	}
	if b.Silence == nil {
		b.Silence = d.Silence
	}
	return b
}

func (l Limits) withDefaults() Limits {
	if l.Replicas == 0 {
		l.Replicas = 1
	}
	l.Overall = l.Overall.or(Bound{Rate: new(1.0), Silence: new(30 * time.Second)})
	l.Fault = l.Fault.or(Bound{Rate: new(0.0), Silence: new(30 * time.Second)})
	if l.SiteLoss == 0 {
		l.SiteLoss = time.Second
	}
	if l.Least == nil {
		l.Least = map[history.Kind]int{history.Append: 1, history.Head: 1, history.Lookup: 1, history.Get: 1}
	}
	return l
}

// All returns the verdicts of all checkers.
func All(h *history.History, f *history.Final, l Limits) []history.Verdict {
	verdicts, _ := Evaluate(h, f, l)
	return verdicts
}

// Evaluate returns the verdicts of all checkers, and the pages that Porcupine drew, by name. Both have
// a field in history.Result. It omits checkers without data if that was expected (History.Idle),
// Effects if no fault was planned, Expectations if there were none, Repairs if no member was damaged, and Names if no
// event had any. It doesn't change h or f.
func Evaluate(h *history.History, f *history.Final, l Limits) ([]history.Verdict, map[string][]byte) {
	l = l.withDefaults()
	whole := read(h, f)
	r := whole.surviving()
	linear, conflict := r.linearizable()
	windows, pictures := r.porcupine(conflict)
	verdicts := []history.Verdict{
		r.acknowledged(), r.atMostOnce(), r.realTimeOrder(), linear, windows, r.session(),
		r.heads(), r.watches(), r.replicas(l), r.verdicts(), r.approvals(), r.redactions(), whole.progress(l), r.recovery(), whole.workload(l),
	}
	if h.Site != nil {
		verdicts = whole.withSite(verdicts, l)
	}
	if h.Planned > 0 {
		verdicts = append(verdicts, whole.effects())
	}
	if len(h.Expectations) > 0 {
		verdicts = append(verdicts, whole.expectations())
	}
	if damaged := r.damaged(); len(damaged) > 0 {
		verdicts = append(verdicts, r.repairs(damaged))
	}
	if sent := r.sentNames(); len(sent) > 0 {
		verdicts = append(verdicts, r.names(sent))
	}
	for i := range verdicts {
		v := &verdicts[i]
		v.Notes = append(v.Notes, r.f.Unchecked[v.Name]...)
	}
	return slices.DeleteFunc(verdicts, func(v history.Verdict) bool { return v.Checked == 0 && slices.Contains(h.Idle, v.Name) }), pictures
}
