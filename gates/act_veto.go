package gates

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/exonode/exonode/catalog"
)

func init() {
	define(Act{
		Kind: catalog.KindGovernanceVeto, Gate: catalog.GateGovernanceVeto, By: Caller, Bumps: true, Outcome: "was vetoed",
		subject: field("target"), target: "target", fold: foldVeto, concerns: vetoConcerns, obsolete: vetoObsolete, vital: ErrUnchecked,
	})
}

// ErrVeto: the veto doesn't name a request that it could end.
var ErrVeto = errors.New("the request cannot be vetoed")

// MaxVetoes is the maximum number of vetoes against one request.
const MaxVetoes = 8

// IsVeto reports whether entries of a workspace and kind are vetoes.
func IsVeto(workspace, kind string) bool {
	return workspace == catalog.SystemWorkspace && kind == catalog.KindGovernanceVeto
}

// stays returns the vetoes that are waiting for approval, by the request that each of them stays.
func (d docket) stays() map[string]uint64 { return d.pendingOf(catalog.KindGovernanceVeto) }

// PendingVeto returns the pending request that would veto another one.
func (d docket) PendingVeto(request uint64) (Request, bool) {
	veto, pending := d.stays()[strconv.FormatUint(request, 10)]
	if !pending {
		return Request{}, false
	}
	return d.Request(veto)
}

// mayVeto returns an error unless an entry's principal may veto.
func mayVeto(s *State, f *Fact) error {
	if !s.judges(f.Principal, catalog.KindGovernanceVeto) {
		return fmt.Errorf("%w: %.80s is not a judge, or is suspended", ErrNotAllowed, f.Principal)
	}
	return nil
}

// vetoable finds the request that a veto names by its subject. That request is not a veto
// itself: approvers can reject a veto.
func (d *docket) vetoable(subject string) (int, error) {
	i := slices.IndexFunc(d.requests, func(r *Request) bool {
		return !IsVeto(r.Workspace, r.Kind) && strconv.FormatUint(r.Sequence, 10) == subject
	})
	if i < 0 {
		return 0, fmt.Errorf("%w: %.20q", ErrVeto, subject)
	}
	return i, nil
}

// vetoConcerns reports whether a veto is against a principal's own request, or against one that
// affects the principal.
func vetoConcerns(s *State, subject, principal string) bool {
	i, err := s.vetoable(subject)
	return err == nil && (s.docket.requests[i].Actor == principal || s.concerns(s.docket.requests[i], principal))
}

func vetoObsolete(s *State, subject string) error {
	_, err := s.vetoable(subject)
	return err
}

// vetoApprovable returns an error unless some judge could file a veto that others could confirm.
func vetoApprovable(s *State, signs func(principal string) bool) error {
	return s.approvable(Judge, catalog.KindGovernanceVeto, signs)
}

// fileVeto records the principal of a request that is a veto. Each principal can veto a request
// only once, so repeated vetoes can't block it forever.
func fileVeto(s *State, f *Fact, q *Request) error {
	if !IsVeto(q.Workspace, q.Kind) {
		return nil
	}
	if err := mayVeto(s, f); err != nil {
		return err
	}
	i, err := s.vetoable(q.Subject)
	if err != nil {
		return err
	}
	target := *s.docket.requests[i]
	if s.concerns(&target, q.Actor) {
		return fmt.Errorf("%w: request %d concerns the principal's own access", ErrVeto, target.Sequence)
	}
	_, stayed := s.stays()[q.Subject]
	if stayed || len(target.Vetoes) >= MaxVetoes || slices.Contains(target.Vetoes, q.Actor) && !s.Open() {
		return fmt.Errorf("%w: another veto is pending, or %s has vetoed the request before", ErrVeto, q.Actor)
	}
	target.Vetoes = append(slices.Clip(target.Vetoes), q.Actor)
	s.docket.requests = replace(s.docket.requests, i, target)
	return nil
}

// foldVeto ends the request that a confirmed veto names.
func foldVeto(s *State, f *Fact) error {
	target := f.Text("target")
	if f.Err != nil {
		return f.Err
	}
	if err := mayVeto(s, f); err != nil {
		return err
	}
	i, err := s.vetoable(target)
	if err != nil || f.Subject != target {
		return ErrVeto
	}
	s.closeRequest(i, f.Time)
	return nil
}
