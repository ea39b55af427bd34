package gates

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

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
	// same args_hash. For an emergency it is the event's digest, or "" in older chains.
	Args string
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
func (s State) Permits() []*OpenPermit { return s.docket.permits }

// PermitOf returns the permit of an entry if an event may use it, as far as the event's header
// tells, or nil. Callers must not change the result.
func (s State) PermitOf(seq uint64, e *Event) *OpenPermit {
	if i, ok := position(s.docket.permits, seq, permitSequence); ok && s.docket.permits[i].lets(e) {
		return s.docket.permits[i]
	}
	return nil
}

// Lapsed reports whether a permit's time is over.
func (s State) Lapsed(p *OpenPermit) bool { return s.docket.covered >= p.Expires }

func (p *OpenPermit) lets(e *Event) bool {
	if p.Principal != e.Principal || p.Workspace != e.Workspace || p.Source != e.Source || p.Kind != e.Kind {
		return false
	}
	if p.Emergency {
		return p.ID == e.ID // the digest covers the rest
	}
	within := e.Declared == nil || p.Effect.Max(*e.Declared) == p.Effect
	return within && p.Subject == e.Subject
}

// ArgsOf returns the args_hash in an event's payload, or "".
func ArgsOf(payload []byte) string {
	members, err := catalog.ReadObject(payload)
	if err != nil {
		return ""
	}
	r := memberReader{members: members}
	return r.text("args_hash")
}

func (s *State) foldPermit(f *Fact, members map[string][]byte) error {
	r := memberReader{members: members}
	p := OpenPermit{
		Sequence: f.Sequence, Principal: f.Principal, Workspace: r.text("workspace"), Source: r.text("source"), Kind: r.text("kind"),
		Subject: r.text("subject"), Args: r.text("args_hash"),
		// Don't trust the effect and the time in the payload: they are claims of the
		// node that wrote it.
		Effect: f.Effective, Expires: min(int64(r.number("expires_at")), f.Time+int64(MaxPermitTime)),
	}
	if r.err != nil {
		return r.err
	}
	if want := PermitSubject(p.Workspace, p.Kind, p.Source, p.Subject); f.Subject != want {
		return fmt.Errorf("subject is %.200q, want %q, which the gate evaluated", f.Subject, want)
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
	all, mine := 0, 0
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

// foldBasis uses up the request or permit that let an event through.
func (s *State) foldBasis(f *Fact) error {
	if seq := f.Basis.Request; seq != 0 {
		i, ok := position(s.docket.requests, seq, requestSequence)
		if !ok {
			return fmt.Errorf("%w: %d", ErrNoRequest, seq)
		}
		f.approved = s.approvedBy(s.docket.requests[i])
		s.closeRequest(i, f.Time)
	}
	for _, seq := range []uint64{f.Basis.Permit, f.Basis.Emergency} {
		if seq == 0 {
			continue
		}
		i, ok := position(s.docket.permits, seq, permitSequence)
		if !ok {
			return fmt.Errorf("%w: entry %d", ErrNoPermit, seq)
		}
		s.docket.permits = remove(s.docket.permits, i)
	}
	return nil
}

// Review is a pending review of what an emergency let through.
type Review struct {
	// Sequence is that of the entry that opened the review, and ID is the review's name.
	Sequence uint64
	ID       string
	// Principal declared the emergency, and cannot close its review.
	Principal string
	// Operation is the operation that could not wait.
	Operation string
	// Deadline is in Unix nanoseconds. Overdue is set once the chain records that the
	// deadline has passed.
	Deadline int64
	Overdue  bool
}

func reviewSequence(r *Review) uint64 { return r.Sequence }

// Limits of emergencies.
const (
	// MaxReviews limits the number of open reviews. At the limit, or if one is overdue, nobody
	// can declare another emergency.
	MaxReviews = 2
	// MaxReviewTime is how long a review may be left open.
	MaxReviewTime = 30 * 24 * time.Hour
	// RecoveryReviewTime is how long the review of a recovery from a lost quorum may be left open.
	RecoveryReviewTime = 7 * 24 * time.Hour
	// EmergencyLasts is how long the event of an emergency may take to arrive.
	EmergencyLasts = 10 * time.Minute
)

// Reviews returns the open reviews, oldest first. Callers must not change them.
func (s State) Reviews() []*Review { return s.docket.reviews }

// governing reports whether a kind or gate concerns how the chain is governed, by whom, and
// which nodes vote. Revoking a right does not count: that may be urgent.
func governing(name string) bool {
	return catalog.Reserved(name) || name == catalog.GateAuthGrant || strings.HasPrefix(name, "catalog.") || strings.HasPrefix(name, "cluster.")
}

// Declared returns the emergency that a principal has declared for an event, and its review, as
// long as the event hasn't arrived.
func (s State) Declared(principal, workspace, source, id string) (OpenPermit, Review, bool) {
	i := slices.IndexFunc(s.docket.permits, func(p *OpenPermit) bool {
		return p.Emergency && p.Principal == principal && p.Workspace == workspace && p.Source == source && p.ID == id
	})
	if i < 0 {
		return OpenPermit{}, Review{}, false
	}
	p := s.docket.permits[i]
	v, open := position(s.docket.reviews, p.Sequence, reviewSequence)
	if !open {
		return OpenPermit{}, Review{}, false
	}
	return *p, *s.docket.reviews[v], true
}

// CheckEmergency returns an error that wraps ErrNoEmergency if a principal can't declare an
// emergency for an operation. It does not consider open reviews.
func (s State) CheckEmergency(principal, workspace, kind string) error {
	gate := s.GateIn(workspace, kind)
	if workspace == catalog.SystemWorkspace || governing(kind) || governing(gate) {
		return fmt.Errorf("%w for a kind that governs the chain: %s", ErrNoEmergency, kind)
	}
	if gate == "" {
		return fmt.Errorf("%w: kind %s has no gate", ErrNoEmergency, kind)
	}
	if err := s.Barred(principal, Responder, workspace, kind, ""); err != nil {
		return fmt.Errorf("%w: %w", ErrNoEmergency, err)
	}
	if !s.Holds(principal, Responder, workspace, kind, "") || s.Suspended(principal, workspace, gate) {
		return fmt.Errorf("%w: %q does not have the required role %s", ErrNoEmergency, principal, Responder)
	}
	return nil
}

// foldEmergency opens a review, and adds a permit for the event that the emergency names.
func (s *State) foldEmergency(f *Fact, members map[string][]byte) error {
	r := memberReader{members: members}
	v := Review{
		Sequence: f.Sequence, ID: r.text("review_id"), Principal: f.Principal, Operation: r.text("operation"), Deadline: int64(r.number("review_deadline")),
	}
	p := OpenPermit{
		Sequence: f.Sequence, Principal: f.Principal, Workspace: r.text("workspace"), Kind: r.text("kind"),
		Source: r.text("source"), ID: r.text("id"), Args: r.text("digest"), Expires: f.Time + int64(EmergencyLasts), Emergency: true,
	}
	if r.err != nil {
		return r.err
	}
	if f.New && (p.Args == "" || v.Operation != p.Kind || f.Subject != p.Kind) {
		return fmt.Errorf("the emergency names operation %q, subject %q and digest %q: want kind %s and the digest of its event", v.Operation, f.Subject, p.Args, p.Kind)
	}
	if err := s.CheckEmergency(p.Principal, p.Workspace, p.Kind); err != nil {
		return err
	}
	// If the emergency is declared again, it replaces the previous declaration, which
	// has not been used.
	if _, old, ok := s.Declared(p.Principal, p.Workspace, p.Source, p.ID); ok && old.ID == v.ID && !old.Overdue {
		s.docket.permits = slices.DeleteFunc(slices.Clone(s.docket.permits), func(o *OpenPermit) bool { return o.Sequence == old.Sequence })
		s.docket.reviews = slices.DeleteFunc(slices.Clone(s.docket.reviews), func(o *Review) bool { return o.Sequence == old.Sequence })
	}
	// Reviews of recoveries don't count. In older chains, recoveries opened none, and the
	// emergencies that were accepted after them must still fold.
	open := slices.DeleteFunc(slices.Clone(s.docket.reviews), func(r *Review) bool { return r.Operation == catalog.KindChainRecover })
	if n := len(open); n >= MaxReviews || slices.ContainsFunc(open, func(r *Review) bool { return r.Overdue }) {
		return fmt.Errorf("%w while %d reviews are open: ask a judge to close them", ErrNoEmergency, n)
	}
	if v.ID == "" || slices.ContainsFunc(s.docket.reviews, func(o *Review) bool { return o.ID == v.ID }) {
		return fmt.Errorf("review_id %q is empty or already in use", v.ID)
	}
	if v.Deadline <= f.Time || v.Deadline > f.Time+int64(MaxReviewTime) {
		return fmt.Errorf("review_deadline is not within %v", MaxReviewTime)
	}
	s.docket.reviews = insert(s.docket.reviews, v, reviewSequence)
	return s.addPermit(p)
}

// foldRecovery opens the review of a recovery from a lost quorum, which no gate had to permit.
func (s *State) foldRecovery(f *Fact, _ map[string][]byte) error {
	s.docket.reviews = insert(s.docket.reviews, Review{
		Sequence: f.Sequence, ID: f.ID, Principal: f.Principal, Operation: f.Kind, Deadline: f.Time + int64(RecoveryReviewTime),
	}, reviewSequence)
	return nil
}

func (s *State) reviewOf(members map[string][]byte) (int, error) {
	r := memberReader{members: members}
	id := r.text("review_id")
	if r.err != nil {
		return 0, r.err
	}
	i := slices.IndexFunc(s.docket.reviews, func(v *Review) bool { return v.ID == id })
	if i < 0 {
		return 0, fmt.Errorf("%w: %.80q", ErrNoReview, id)
	}
	return i, nil
}

// Errors of reviews.
var (
	ErrNoReview = errors.New("no such review is open")
	// ErrNotJudge: other judges must close this review. The text names them.
	ErrNotJudge = errors.New("the principal cannot close this review")
)

func (s *State) foldReviewClose(f *Fact, members map[string][]byte) error {
	i, err := s.reviewOf(members)
	if err != nil {
		return err
	}
	v := s.docket.reviews[i]
	if !s.Open() {
		if can := s.reviewers(v, f); !slices.Contains(can, f.Principal) || !s.judges(f.Principal, f.Kind) {
			return fmt.Errorf("%w: %s; %s", ErrNotJudge, f.Principal, v.closedBy(can))
		}
	}
	// The review is closed, so the event can no longer use its permit.
	if p, ok := position(s.docket.permits, v.Sequence, permitSequence); ok {
		s.docket.permits = remove(s.docket.permits, p)
	}
	s.docket.reviews = remove(s.docket.reviews, i)
	return nil
}

// reviewers returns the judges that may close a review: those who held the role before the
// emergency. If none of them is left, their successors may, except those whom the declarer
// could appoint without a judge's approval.
func (s *State) reviewers(v *Review, f *Fact) []string {
	where := Scope{Workspace: f.Workspace, Kind: f.Kind}
	judges := s.holders(func(g Grant) bool {
		return g.Role == Judge && g.Scope.Covers(where) && g.Principal != v.Principal && !s.leaves(g.Principal, where.Workspace, s.Gate(where.Kind), f.Time)
	})
	by := func(grant func(Grant) bool) []string {
		return slices.DeleteFunc(slices.Clone(judges), func(who string) bool {
			return !slices.ContainsFunc(s.grantsOf(who), func(g Grant) bool { return g.Role == Judge && grant(g) })
		})
	}
	if before := by(func(g Grant) bool { return g.Sequence < v.Sequence }); len(before) > 0 {
		return before
	}
	return by(func(g Grant) bool { return g.By != v.Principal || s.grantNeeds(v.Principal, Judge) != "" })
}

func (v *Review) closedBy(can []string) string {
	if len(can) == 0 {
		return fmt.Sprintf("nobody can until an operator other than %s appoints a judge", v.Principal)
	}
	return "these can: " + strings.Join(can[:min(len(can), 5)], ", ")
}

func (s *State) foldReviewOverdue(f *Fact, members map[string][]byte) error {
	i, err := s.reviewOf(members)
	if err != nil {
		return err
	}
	v := *s.docket.reviews[i]
	if v.Overdue || s.docket.covered < v.Deadline {
		return fmt.Errorf("review %s is not overdue", v.ID)
	}
	v.Overdue = true
	s.docket.reviews = replace(s.docket.reviews, i, v)
	return nil
}
