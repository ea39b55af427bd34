package gates

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/celexpr"
)

// RulesProfile is the profile of a verdict under a policy with rules. Without rules, it is Profile.
const RulesProfile = celexpr.Profile

// ShadowSeverity replaces the severity in a verdict if the rule runs in shadow mode.
const ShadowSeverity = "shadow"

// Limits on what a verdict holds. The chain's format has room for 64 of each, and for 64
// reasons, of which thresholds need some. If more rules fire, the mildest are left out.
const (
	maxOutcomes = 48
	maxCounts   = 48
)

// ErrCounts: a policy's rules read too many different counts. Use the same windows in
// several rules.
var ErrCounts = errors.New("too many different rates")

// enforced holds the rules of a policy in force. They are compiled once, when the first event
// arrives, since not every replica evaluates events.
type enforced struct {
	rules      []Rule
	once       sync.Once
	conditions []compiled
	// at maps each gate to the conditions that can hold there. "" stands for the gates that no
	// condition names.
	at map[string][]int
	// names holds the names of the rates that conditions read.
	names []rateNamed
	// idle holds finished evaluations, so that the next ones can reuse their memory.
	idle sync.Pool
}

// window selects the events that a rate counts.
type window struct {
	all     bool
	minutes int
}

type rateNamed struct {
	of   window
	name string
}

// evaluation is what the rules see of one event.
type evaluation struct {
	facts  celexpr.Facts
	counts counted
	fired  []outcome
}

type compiled struct {
	*celexpr.Condition
	err error
}

func (e *enforced) compile() []compiled {
	e.once.Do(func() {
		var counts []string // sorted; all counts that the conditions may read
		for i := range e.rules {
			var c compiled
			if c.Condition, c.err = celexpr.Compile(celexpr.Profile, e.rules[i].When); c.err == nil {
				all := append(slices.Clone(counts), c.Reads()...)
				slices.Sort(all)
				all = slices.Compact(all)
				if len(all) > maxCounts {
					c.err = fmt.Errorf("%w: more than %d", ErrCounts, maxCounts)
				} else {
					counts = all
				}
			}
			e.conditions = append(e.conditions, c)
		}
		for _, name := range counts {
			if of, ok := parseRate(name); ok {
				e.names = append(e.names, rateNamed{of, name})
			}
		}
		e.index()
	})
	return e.conditions
}

// index records which conditions can hold at which gate.
func (e *enforced) index() {
	e.at = map[string][]int{"": nil}
	for _, c := range e.conditions {
		for _, gate := range c.gates() {
			e.at[gate] = nil
		}
	}
	for gate := range e.at {
		for i, c := range e.conditions {
			if only := c.gates(); only == nil || slices.Contains(only, gate) {
				e.at[gate] = append(e.at[gate], i)
			}
		}
	}
}

// gates returns the only gates at which a condition can hold or fail, or nil if it can at any.
func (c *compiled) gates() []string {
	if c.err != nil {
		return nil
	}
	return c.Gates()
}

// holdable returns the conditions that can hold at a gate.
func (e *enforced) holdable(gate string) []int {
	if list, named := e.at[gate]; named {
		return list
	}
	return e.at[""]
}

// RuleError says why a rule's condition can't be evaluated, or never holds. It wraps a
// *rules.Error, ErrCounts, or what CheckGate returns.
type RuleError struct {
	// Rule is the rule's index.
	Rule int
	ID   string
	Err  error
}

// Error implements error.
func (e *RuleError) Error() string { return fmt.Sprintf("rule %s: %v", e.ID, e.Err) }

// Unwrap returns Err.
func (e *RuleError) Unwrap() error { return e.Err }

// CheckRules compiles all conditions. A policy with errors must not come into force. The fold
// can't prevent that, since whether a condition compiles depends on the version of the program, so
// callers must check before. If such a policy is in force anyway, the rule fails for every event.
func (p *Policy) CheckRules() []*RuleError {
	var list []*RuleError
	for i, c := range (&enforced{rules: p.Rules}).compile() {
		err := c.err
		if err == nil {
			err = cmp.Or(CheckGate(c.Gates()...), p.checkRule(&p.Rules[i]))
		}
		if err != nil {
			list = append(list, &RuleError{i, p.Rules[i].ID, err})
		}
	}
	return list
}

// beyondRules reports whether rules can neither deny what passes a gate, nor suspend a
// principal for it. This holds for amendments, since the rule itself may be wrong, and for
// vetoes, with which judges stop amendments.
func beyondRules(gate string) bool {
	return gate == catalog.GateGovernanceAmend || gate == catalog.GateGovernanceVeto
}

// errLaterAct means that a rule would fire for only some of the acts for which an event stands.
var errLaterAct = errors.New("the rule may apply to a later act")

// enforce adds the outcome of the rules in force to a verdict, whose Rules and Counts are empty.
func (s *State) enforce(v *chain.Verdict, e *Event) {
	if s.enforced == nil {
		return
	}
	v.Profile = RulesProfile
	conditions := s.enforced.compile()
	now, _ := s.enforced.idle.Get().(*evaluation)
	if now == nil {
		now = new(evaluation)
	}
	now.counts = counted{
		meter:  s.meter,
		given:  s.given,
		names:  s.enforced.names,
		scope:  s.countScopeOf(e.Workspace, e.Principal, v.Gate),
		minute: minuteOf(e.Time),
		used:   v.Counts,
	}
	now.facts = celexpr.Facts{
		Workspace: e.Workspace, Source: e.Source, Kind: e.Kind, Subject: e.Subject,
		Principal: e.Principal, Credential: e.Credential, Gate: v.Gate,
		Effect: v.Effective, Declared: v.Declared != nil, Signed: s.Signs(e.Principal, e.SignedBy), Minute: now.counts.minute, Counts: &now.counts,
		NoSubject: e.standsFor > 0 || e.WithoutSubject != nil,
	}
	fired := now.fired
	for _, i := range s.enforced.holdable(v.Gate) {
		c := &conditions[i]
		fires := false
		err := c.err
		if err == nil && e.WithoutSubject != nil && c.ReadsSubject() {
			fires, err = now.firesWithoutSubject(c, s.enforced.rules[i].ID, e.WithoutSubject)
		} else if err == nil {
			fires, err = c.Fires(&now.facts)
		}
		if !fires && err == nil && e.standsFor > 1 { // the last of them would see the others in its rates
			now.counts.ahead = e.standsFor - 1
			if last, failed := c.Fires(&now.facts); last || failed != nil {
				err = errLaterAct
			}
			now.counts.ahead = 0
		}
		if fires || err != nil {
			fired = append(fired, outcomeOf(&s.enforced.rules[i], v.Gate, err != nil))
		}
	}
	now.fired = fired[:0] // they refer only to the policy's own strings
	if len(fired) > maxOutcomes {
		slices.SortStableFunc(fired, func(a, b outcome) int { return cmp.Compare(b.decision, a.decision) })
		fired = fired[:maxOutcomes]
		slices.SortFunc(fired, func(a, b outcome) int { return strings.Compare(a.ID, b.ID) })
	}
	v.Rules = slices.Grow(v.Rules, len(fired))
	for _, o := range fired {
		v.Rules = append(v.Rules, o.RuleOutcome)
		if o.decision > chain.Permit {
			raise(v, o.decision, o.ID)
		}
	}
	slices.Sort(v.Reasons)
	v.Counts = now.counts.used
	*now = evaluation{fired: now.fired} // keep no reference to the event
	s.enforced.idle.Put(now)
	slices.SortFunc(v.Counts, func(a, b chain.Count) int { return strings.Compare(a.Name, b.Name) })
}

// outcome is a rule's outcome with the mildest decision that it allows.
type outcome struct {
	chain.RuleOutcome
	decision chain.Decision
}

func outcomeOf(r *Rule, gate string, failed bool) outcome {
	o := outcome{chain.RuleOutcome{ID: r.ID, Severity: string(r.Severity), Failed: failed}, chain.Permit}
	switch {
	case r.Shadow:
		o.Severity = ShadowSeverity
	case r.Severity == Warning:
		o.decision = chain.Warn
	case r.Severity == Blocking || r.Severity == Critical:
		o.decision = chain.Deny
		if failed || beyondRules(gate) {
			// If the rule failed, it may or may not have applied, so people decide.
			o.decision = chain.Escalate
		}
	}
	return o
}

// counted answers rules from a meter, and records what they read.
type counted struct {
	meter       meter // a copy: with a pointer, each evaluation would allocate a State
	names       []rateNamed
	scope       countScope
	minute      int64
	used, given []chain.Count
	ahead       uint64 // is added to each rate, but not recorded
}

func (c *counted) Rate(minutes int) uint64 { return c.rate(window{false, minutes}) + c.ahead }

func (c *counted) RateAll(minutes int) uint64 { return c.rate(window{true, minutes}) + c.ahead }

func (c *counted) rate(of window) uint64 {
	// A rate that a condition reads is in the list, which is too short for a map to pay.
	name := c.names[slices.IndexFunc(c.names, func(r rateNamed) bool { return r.of == of })].name
	if v, known := c.known(name); known {
		return v
	}
	return c.use(name, c.meter.in(of, c.scope, c.minute))
}

func (c *counted) First() bool {
	v, known := c.known(firstName)
	if !known {
		v = c.use(firstName, c.meter.first(c.scope.own, c.scope.gate))
	}
	return v == 1
}

const (
	rateName    = "rate("
	rateAllName = "rate_all("
	firstName   = "first_time"
)

func (c *counted) known(name string) (uint64, bool) {
	for i := range c.used {
		if c.used[i].Name == name {
			return c.used[i].Value, true
		}
	}
	return 0, false
}

func (c *counted) use(name string, v uint64) uint64 {
	if i := slices.IndexFunc(c.given, func(g chain.Count) bool { return g.Name == name }); i >= 0 {
		v = c.given[i].Value
	}
	if c.used == nil {
		c.used = make([]chain.Count, 0, 2) // most conditions read no more
	}
	c.used = append(c.used, chain.Count{Name: name, Value: v})
	return v
}

// Given is for a state whose meter lacks the entries up to the time since. counts are those in the verdict of an event
// at the time now. Given returns a state that takes the counts that depend on the missing entries as they are recorded.
// ok is false if no count does.
func (s State) Given(counts []chain.Count, since, now int64) (_ State, ok bool) {
	for _, c := range counts {
		of, isRate := parseRate(c.Name)
		reachesGap := isRate && minuteOf(now)-int64(of.minutes) < minuteOf(since)
		if c.Name == firstName || reachesGap {
			s.given = append(s.given, c)
		}
	}
	return s, s.given != nil
}

// Rested returns a state in which every rate is 0, as if nothing had happened lately.
func (s State) Rested() State {
	if s.enforced == nil {
		return s
	}
	s.enforced.compile()
	s.given = nil
	for _, r := range s.enforced.names {
		s.given = append(s.given, chain.Count{Name: r.name})
	}
	return s
}

// value returns a count for an event of a principal at a gate, by the count's name. It is part
// of the fold, so it is frozen, and so are the functions that it calls.
func (m *meter) value(name string, scope countScope, minute int64) (v uint64, known bool) {
	if name == firstName {
		return m.first(scope.own, scope.gate), true
	}
	of, known := parseRate(name)
	if !known {
		return 0, false
	}
	return m.in(of, scope, minute), true
}

// first returns 1 if a principal has never come to a gate.
func (m *meter) first(principal, gate string) uint64 {
	if m.find(principal, gate) == nil {
		return 1
	}
	return 0
}

// in returns the number of events in a window.
func (m *meter) in(of window, scope countScope, minute int64) uint64 {
	key := scope.own
	if of.all {
		key = scope.all
	}
	return m.rate(key, scope.gate, minute, int64(of.minutes))
}

// parseRate returns the window of a rate, by the rate's name.
func parseRate(name string) (of window, known bool) {
	minutes, all := strings.CutPrefix(name, rateAllName)
	if !all {
		minutes, known = strings.CutPrefix(name, rateName)
		if !known {
			return window{}, false
		}
	}
	n, err := strconv.ParseUint(strings.TrimSuffix(minutes, ")"), 10, 16)
	return window{all, int(n)}, err == nil
}
