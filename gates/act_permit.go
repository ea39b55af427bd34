package gates

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/gates/fields"
)

func init() {
	// A permit passes the gate of the operation that its subject names.
	define(Act{Kind: catalog.KindGovernancePermit, By: Caller, subject: permitSubject, fold: foldPermit})
	define(Act{Kind: catalog.KindGovernanceWarn, By: Caller, subject: permitSubject, fold: foldPermit})
}

// IsPermit reports whether an event of a kind is a permit. If the verdict is a warning, a
// permit is recorded as governance.warn.
func IsPermit(workspace, kind string) bool {
	return about.Event{Workspace: workspace, Kind: kind}.IsPermit()
}

// PermitSubject returns the subject of a governance.permit event, which asks for permission
// before an operation is carried out. The operation's gate decides about it. The source is
// quoted, since it can contain spaces. Workspaces and kinds can't.
func PermitSubject(workspace, kind, source, subject string) string {
	return workspace + " " + kind + " " + strconv.Quote(source) + " " + subject
}

func permitSubject(_ *State, f *Fact) string {
	return PermitSubject(f.Text("workspace"), f.Text("kind"), f.Text("source"), f.Text("subject"))
}

// OpenPermit lets one event through: the report of an operation that was authorized in advance,
// or an emergency.
type OpenPermit struct {
	// Sequence is that of the governance.permit, governance.warn or
	// chain.emergency entry.
	Sequence uint64
	// Principal may use it, for an event of this workspace, source, kind and subject.
	Principal, Workspace, Source, Kind, Subject string
	// Effect is the one that the gate evaluated. The event's effect may not be higher.
	Effect chain.Effect
	// Args is the hash of the authorized arguments, or "". The event's payload must have the
	// same args_hash. For an emergency it is the event's digest, and for a call a CallLink.
	Args string
	// Facts are those that the gate evaluated. The event must have the same.
	Facts facts.Set
	// ID is the ID of the event, for an emergency.
	ID string
	// Expires is in Unix nanoseconds.
	Expires int64
	// Emergency is set if the permit is for an emergency: it lets an escalated event through
	// without approval.
	Emergency bool
}

// Errors of permits.
var (
	// ErrNoPermit: the entry isn't a permit that the event may use.
	ErrNoPermit = errors.New("no permit for this event")
	// ErrNoEmergency: an emergency can't be declared, or not for this operation.
	ErrNoEmergency = errors.New("no emergency can be declared")
)

// MaxPermitTime limits how long a permit lasts after its entry, whatever the entry says.
// Package server rejects longer ones.
const MaxPermitTime = 7 * 24 * time.Hour

func permitSequence(p *OpenPermit) uint64 { return p.Sequence }

// Permits returns the permits whose event has not arrived, oldest first. Expired ones are
// dangling: the outcome of the operation was never reported. Callers must not change the
// result.
func (d docket) Permits() []*OpenPermit { return d.permits }

// Permit returns the open permit of an entry, or nil. Callers must not change the result.
func (d docket) Permit(seq uint64) *OpenPermit {
	if i, ok := position(d.permits, seq, permitSequence); ok {
		return d.permits[i]
	}
	return nil
}

// PermitOf returns the permit of an entry if an event may use it, as far as the event's header
// tells, or nil. Callers must not change the result.
func (d docket) PermitOf(seq uint64, e *Event) *OpenPermit {
	if p := d.Permit(seq); p != nil && p.lets(e) {
		return p
	}
	return nil
}

// Lapsed reports whether a permit's time is over.
func (d docket) Lapsed(p *OpenPermit) bool { return d.covered >= p.Expires }

func (p *OpenPermit) lets(e *Event) bool {
	if p.Principal != e.Principal || p.Workspace != e.Workspace || p.Source != e.Source || p.Kind != e.Kind {
		return false
	}
	if p.Emergency {
		return p.ID == e.ID // the digest covers the rest
	}
	within := e.Declared == nil || p.Effect.Max(*e.Declared) == p.Effect
	sameSubject := p.Subject == e.Subject || e.WithoutSubject != nil
	return within && sameSubject && p.Facts.Admits(e.Facts)
}

// ArgsOf returns the args_hash in an event's payload, or "".
func ArgsOf(payload []byte) string { return fields.Read(payload).Text("args_hash") }

func foldPermit(s *State, f *Fact) error {
	p := OpenPermit{
		Sequence: f.Sequence, Principal: f.Principal, Workspace: f.Text("workspace"), Source: f.Text("source"), Kind: f.Text("kind"),
		Subject: f.Text("subject"), Args: f.Text("args_hash"), Facts: f.Facts,
		// Don't trust the effect and the time in the payload: they are claims of the
		// node that wrote it.
		Effect: f.Effective, Expires: min(int64(f.Number("expires_at")), f.Time+int64(MaxPermitTime)),
	}
	if f.Err != nil {
		return f.Err
	}
	if s.Rules() >= CallRules { // the time counts from the approval
		p.Expires = min(p.Expires+f.waited, f.Time+int64(MaxPermitTime))
	}
	if err := f.checkSubject(s); err != nil { // the gate has evaluated the subject
		return err
	}
	if s.GateIn(p.Workspace, p.Kind) == "" || p.Workspace == catalog.SystemWorkspace {
		return fmt.Errorf("kind %q has no gate, or its workspace is %s", p.Kind, catalog.SystemWorkspace)
	}
	return s.addPermit(p)
}

func (s *State) addPermit(p OpenPermit) error {
	if !p.Emergency { // emergencies are limited by their reviews
		if err := s.makeRoom(&p); err != nil {
			return err
		}
	}
	s.docket.permits = insert(s.docket.permits, p, permitSequence)
	return nil
}

// makeRoom makes room for a permit if the limit is reached. It drops the oldest dangling
// permit, or the principal's own oldest one if that principal is at its limit. Permits that are
// still valid stay. The chain still shows that the dropped one was never reported.
func (s *State) makeRoom(p *OpenPermit) error {
	ofOne := func(o *OpenPermit) bool { return !o.Emergency && o.Principal == p.Principal }
	ofAll := func(o *OpenPermit) bool { return !o.Emergency }
	all := 0
	mine := 0
	for _, o := range s.docket.permits {
		if ofAll(o) {
			all++
		}
		if ofOne(o) {
			mine++
		}
	}
	full := ofAll
	switch {
	case mine >= MaxOpenEach && !s.Open():
		full = ofOne
	case all < MaxOpen:
		return nil
	}
	i := slices.IndexFunc(s.docket.permits, func(o *OpenPermit) bool { return full(o) && s.Lapsed(o) })
	if i < 0 {
		return fmt.Errorf("%w: %d permits, %d of them for %s", ErrTooMany, all, mine, p.Principal)
	}
	s.docket.permits = remove(s.docket.permits, i)
	return nil
}

// cancelPermits cancels the permits that a suspension covers, including those of emergencies.
// They do not return when the suspension ends.
func (s *State) cancelPermits(x *Suspension) {
	s.docket.permits = slices.DeleteFunc(slices.Clone(s.docket.permits), func(p *OpenPermit) bool {
		return x.stops(p.Principal, p.Workspace, s.GateIn(p.Workspace, p.Kind))
	})
}

// cancelStricter cancels the permits for which a new policy's protect list requires more than the
// previous one did. Otherwise, permits could be collected while an amendment waits.
func (s *State) cancelStricter(before *State) {
	s.docket.permits = slices.DeleteFunc(slices.Clone(s.docket.permits), func(p *OpenPermit) bool {
		e := p.operation()
		was, _ := before.teamNeeds(e)
		is, _ := s.teamNeeds(e)
		return !p.Emergency && (s.forbids(e) || slices.ContainsFunc(is, func(n TeamNeed) bool {
			return !slices.ContainsFunc(was, func(met TeamNeed) bool { return met.implies(n) })
		}))
	})
	// A report is compared with what the new policy reads. Without that, a permit for 5 would admit 5,000.
	for i, old := range s.docket.permits {
		if p := *old; s.results && !p.Emergency {
			p.Facts = s.kept(p.operation(), chain.MaxVerdictItems)
			s.docket.permits[i] = &p // the list is a copy
		}
	}
}

func (p *OpenPermit) operation() *Event {
	return &Event{Workspace: p.Workspace, Source: p.Source, Kind: p.Kind, Subject: p.Subject, Principal: p.Principal, Facts: p.Facts}
}
