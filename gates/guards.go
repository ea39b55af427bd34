package gates

import (
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/gates/fields"
)

// Reasons for which the protect list requires approval.
const (
	// ReasonProtected: an item applies to the event.
	ReasonProtected = "protected"
	// ReasonFactUnknown: an item applies because its condition can't be evaluated.
	ReasonFactUnknown = "fact-unknown"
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
}

// newGuards prepares the protect list of a policy that has passed Check.
func newGuards(p *Policy) guards {
	all := guards{declared: p.Declared()}
	for i := range p.Protect {
		g := guard{Protection: &p.Protect[i]}
		if g.condition, _ = facts.Parse(g.If); g.condition != nil {
			g.reads = g.condition.Reads()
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

// Applies reports whether the event needs the item's approvals. In doubt, it does.
func (m Match) Applies() bool { return m.Answer != facts.No }

// Matches returns the items of the protect list that select an event, or the operation for which it
// requests a permit.
func (book rulebook) Matches(e Event) (list []Match) {
	about := e.About()
	for i := range book.guards.items {
		g := &book.guards.items[i]
		if !g.Matches(about.Workspace, about.Kind) {
			continue
		}
		m := Match{g.Protection, facts.Yes}
		if g.condition != nil {
			m.Answer = g.condition.Eval(&facts.Header{
				Workspace: about.Workspace, Source: about.Source, Kind: about.Kind, Subject: about.Subject, Principal: about.Principal,
			}, e.Facts)
		}
		list = append(list, m)
	}
	return list
}

// factNames returns the names of the facts that verdicts hold for a kind in a workspace. Those that
// don't fit stay unknown.
func (book rulebook) factNames(workspace, kind string) []string {
	names := book.guards.factNames(book.policy, workspace, kind)
	return names[:min(len(names), facts.Max)]
}

// FactNames returns the names of all facts that the policy has for a kind in a workspace, sorted.
func (p *Policy) FactNames(workspace, kind string) []string {
	all := newGuards(p)
	return all.factNames(p, workspace, kind)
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

// FactsOf reads an event's facts from its payload. Those of a permit are in the data of its operation.
func (book rulebook) FactsOf(e *Event, payload []byte) facts.Set {
	if book.guards.empty() {
		return ""
	}
	about := e.About()
	names := book.factNames(about.Workspace, about.Kind)
	if names != nil && IsPermit(e.Workspace, e.Kind) {
		payload = []byte(fields.Read(payload).Text("data"))
	}
	return facts.Read(payload, names)
}

// protect adds an event's facts to its verdict, and requires approval if an item applies.
func (book rulebook) protect(v *chain.Verdict, e Event) {
	if book.guards.empty() {
		return
	}
	e.Facts = e.Facts.Only(book.factNames(e.Workspace, e.Kind))
	e.Facts.Seal(v)
	for _, m := range book.Matches(e) {
		reason := ReasonProtected
		if m.Answer == facts.Unknown {
			reason = ReasonFactUnknown
		}
		if m.Applies() && !slices.Contains(v.Reasons, reason) {
			raise(v, chain.Escalate, reason)
		}
	}
	slices.Sort(v.Reasons)
}
