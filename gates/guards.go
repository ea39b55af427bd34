package gates

import (
	"cmp"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/gates/fields"
)

// Reasons for which the protect list requires approval, or denies.
const (
	// ReasonProtected: an item applies to the event.
	ReasonProtected = "protected"
	// ReasonFactUnknown: an item applies because its condition can't be evaluated.
	ReasonFactUnknown = "fact-unknown"
	// ReasonForbidden: an item that denies applies to the event.
	ReasonForbidden = "forbidden"
	// ReasonEmpowers: the act gives someone a say in protected events.
	ReasonEmpowers = "empowers"
)

// guards is the protect list of a policy in force, prepared for evaluation. It is never modified.
type guards struct {
	items []guard
	// declared is Policy.Declared.
	declared []string
}

type guard struct {
	*Protection
	condition *facts.Condition // nil if there is none
	reads     []string
	// recorded is set if the condition's result doesn't follow from an event's header.
	recorded bool
	// onSubject is set if the condition reads the subject.
	onSubject bool
}

// newGuards prepares the protect list of a policy that has passed Check.
func newGuards(p *Policy) guards {
	all := guards{declared: p.Declared()}
	for i := range p.Protect {
		g := guard{Protection: &p.Protect[i]}
		g.condition, _ = facts.Parse(g.If)
		if g.condition != nil {
			g.reads = g.condition.Reads()
			g.recorded = g.condition.NeedsResult()
			g.onSubject = g.condition.ReadsSubject()
		}
		all.items = append(all.items, g)
	}
	return all
}

func (all *guards) declares(kind string) bool {
	if len(all.declared) == 0 {
		return false
	}
	for name := range catalog.Covering(kind) {
		if _, ok := slices.BinarySearch(all.declared, name); ok {
			return true
		}
	}
	return false
}

func (all *guards) empty() bool { return len(all.items)+len(all.declared) == 0 }

// Match is an item of the protect list that selects an event, with the result of its condition.
type Match struct {
	*Protection
	Answer facts.Answer
}

// Applies reports whether the event needs the item's approvals, or is denied by it. In doubt, it applies.
func (m Match) Applies() bool { return m.Answer != facts.No }

// Matches returns the items of the protect list that select an event, or the operation for which it
// requests a permit. It reads the event's Facts, not its payload.
func (book rulebook) Matches(e Event) (list []Match) {
	about := e.About()
	for i := range book.guards.items {
		g := &book.guards.items[i]
		if !g.Matches(about.Workspace, about.Kind) {
			continue
		}
		m := Match{g.Protection, facts.Yes}
		if g.condition != nil && about.standsFor > 0 {
			m.Answer = facts.Unknown
		} else if g.condition != nil {
			m.Answer = about.answer(g.condition)
		}
		list = append(list, m)
	}
	return list
}

// answer evaluates a condition on what the chain keeps of the event for ever.
func (e *Event) answer(c *facts.Condition) facts.Answer {
	if e.ErasableSubject {
		return c.EvalWithoutSubject(e.header(), e.Facts)
	}
	return c.Eval(e.header(), e.Facts)
}

func (e *Event) header() *facts.Header {
	return &facts.Header{Workspace: e.Workspace, Source: e.Source, Kind: e.Kind, Subject: e.Subject, Principal: e.Principal}
}

// Finding is an item that applies to an event.
type Finding struct {
	Match
	// Doubt says why the answer is unknown, as in "amount is missing". It is "" for other answers.
	Doubt string
}

// Findings returns the items that apply to an event. It takes their answers from the event's Facts, if it has
// any. The arguments are those of FactsOf, but payload may be nil.
func (book rulebook) Findings(e Event, payload []byte) (list []Finding) {
	if e.Facts == "" {
		e.Facts = book.FactsOf(&e, payload)
	}
	var reading *facts.Reading
	for _, m := range book.Matches(e) {
		f := Finding{Match: m}
		switch {
		case m.Answer != facts.Unknown:
		case e.About().standsFor > 0:
			f.Doubt = "it is about a single redaction"
		case payload == nil:
			f.Doubt = "a field is missing or has another type"
		default:
			if reading == nil {
				reading = e.reading(payload)
			}
			c, _ := facts.Parse(m.If) // the policy has passed Check
			_, f.Doubt = reading.Answer(c)
			f.Doubt = cmp.Or(f.Doubt, book.unkept())
		}
		if m.Applies() {
			list = append(list, f)
		}
	}
	return list
}

// unkept says why a verdict lacks the answer to a condition that can be evaluated on the payload.
func (book rulebook) unkept() string {
	if book.results {
		return "the verdict has no result for it, since the policy was amended or has too many conditions"
	}
	return "this policy reads only single values of about 100 bytes on one line, and no names with dots; after an amendment, it reads all values"
}

// KeepsResults reports whether verdicts hold only declared facts, and the results of conditions. Under a policy
// that came into force before CallRules, they hold all fields that conditions read.
func (book rulebook) KeepsResults() bool { return book.results }

// factNames returns the names of the facts that verdicts hold for a kind in a workspace. Those that
// don't fit stay unknown.
func (book rulebook) factNames(workspace, kind string) []string {
	if book.results {
		return new(guards).factNames(book.policy, workspace, kind)
	}
	names := book.guards.factNames(book.policy, workspace, kind)
	return names[:min(len(names), facts.Max)]
}

// recorded returns the conditions whose results verdicts hold for an event.
func (book rulebook) recorded(e *Event) (list []*facts.Condition) {
	for i := 0; book.results && i < len(book.guards.items); i++ {
		g := &book.guards.items[i]
		readsErasable := g.recorded || g.onSubject && e.ErasableSubject
		if readsErasable && g.Matches(e.Workspace, e.Kind) {
			list = append(list, g.condition)
		}
	}
	return list
}

func (all *guards) factNames(p *Policy, workspace, kind string) (names []string) {
	if k, ok := p.Kind(kind); ok && workspace != catalog.SystemWorkspace {
		names = append(names, k.Facts...)
	}
	for i := range all.items {
		if g := &all.items[i]; g.reads != nil && g.Matches(workspace, kind) {
			names = append(names, g.reads...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// FactsOf reads an event's facts and the results of its conditions from its payload. Those of a permit are in the
// data of its operation. For the permit of a call, pass the event's About, and the call's arguments.
func (book rulebook) FactsOf(e *Event, payload []byte) facts.Set {
	if book.guards.empty() {
		return ""
	}
	about := e.About()
	names := book.factNames(about.Workspace, about.Kind)
	conditions := book.recorded(&about)
	switch {
	case names == nil && conditions == nil:
		return ""
	case !book.results:
		return facts.Read(e.data(payload), names)
	}
	reading := e.reading(payload)
	return reading.Facts(names).With(conditions, chain.MaxVerdictItems, func(c *facts.Condition) facts.Answer {
		answer, _ := reading.Answer(c)
		return answer
	})
}

// data returns the part of an event's payload that conditions read.
func (e *Event) data(payload []byte) []byte {
	if IsPermit(e.Workspace, e.Kind) {
		return []byte(fields.Read(payload).Text("data"))
	}
	return payload
}

func (e *Event) reading(payload []byte) *facts.Reading {
	about := e.About()
	return facts.NewReading(about.header(), e.data(payload))
}

// kept returns what a verdict holds of an event's Facts, if it has room for that many. A result that the event
// lacks, since it was read under another policy, follows from its facts or is unknown.
func (book rulebook) kept(e *Event, room int) facts.Set {
	set := e.Facts.Only(book.factNames(e.Workspace, e.Kind))
	if conditions := book.recorded(e); conditions != nil {
		return set.With(conditions, room, e.answer)
	}
	return set
}

// protect adds an event's facts and results to its verdict, and raises the decision for each item that applies.
func (book rulebook) protect(v *chain.Verdict, e Event) {
	if book.guards.empty() {
		return
	}
	e.Facts = book.kept(&e, chain.MaxVerdictItems-len(v.Counts))
	e.Facts.Seal(v)
	for _, m := range book.Matches(e) {
		decision := chain.Escalate
		reason := ReasonProtected
		if m.Deny != "" {
			decision = chain.Deny
			reason = ReasonForbidden
		} else if m.Answer == facts.Unknown {
			reason = ReasonFactUnknown
		}
		if m.Applies() && !slices.Contains(v.Reasons, reason) {
			raise(v, decision, reason)
		}
	}
	slices.Sort(v.Reasons)
}

// forbids reports whether an item denies an event.
func (book rulebook) forbids(e *Event) bool {
	return slices.ContainsFunc(book.Matches(*e), func(m Match) bool { return m.Deny != "" && m.Applies() })
}
