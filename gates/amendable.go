package gates

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// minAmendTTL is the minimum time that a policy must allow for the approval of the next one.
const minAmendTTL = 10 * time.Minute

// ErrLocked: the policy could never be replaced by another one.
var ErrLocked = errors.New("this policy could never be amended")

// ErrUntried: a new critical rule must first run in shadow mode, since it suspends principals.
var ErrUntried = errors.New("a new critical rule must run in shadow mode first")

// ErrUnchecked: judges could never veto anything under the policy.
var ErrUnchecked = errors.New("this policy would make vetoes impossible")

// LockError wraps ErrLocked or ErrUnchecked, and has the item of the policy that causes it. If
// there is no such item, the policy's own thresholds deny what passes the gate.
type LockError struct {
	Gate     string
	Override *Override
	Approval *Approval
	Err      error
}

// Error implements error.
func (e *LockError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *LockError) Unwrap() error { return e.Err }

// CheckAmendable returns what in a policy denies its own amendment or a veto, or leaves too
// little time to approve it. Each item is listed once. Rules never deny an amendment.
func (p *Policy) CheckAmendable() []*LockError {
	var list []*LockError
	for _, act := range Acts() {
		if act.vital == nil {
			continue
		}
		add := func(o *Override, a *Approval, format string, args ...any) {
			if !slices.ContainsFunc(list, func(e *LockError) bool { return e.Gate == act.Gate && e.Override == o && e.Approval == a }) {
				list = append(list, &LockError{act.Gate, o, a, fmt.Errorf("%w: "+format, append([]any{act.vital}, args...)...)})
			}
		}
		gate, _ := catalog.LookupGate(act.Gate)
		v := Evaluate(Input{Policy: p, Gate: gate, Workspace: catalog.SystemWorkspace, Kind: act.Kind})
		if v.Decision == chain.Deny {
			add(p.denies(act.Gate, catalog.SystemWorkspace, act.Kind), nil, "it denies %s: %s", act.Kind, Explain(v.Reasons))
		}
		if a := p.approvalOf(act.Gate, catalog.SystemWorkspace, act.Kind); a != nil && a.TTL < minAmendTTL {
			add(nil, a, "approvals of %s expire after %v, want at least %v", act.Kind, a.TTL, minAmendTTL)
		}
	}
	return list
}

// denies returns the override that causes a denial, or nil.
func (p *Policy) denies(gate, workspace, kind string) (by *Override) {
	for _, selector := range selectors(gate, workspace, kind) {
		i, ok := slices.BinarySearchFunc(p.Overrides, selector, CompareOverrides)
		if !ok {
			continue
		}
		if p.Overrides[i].AtLeast == chain.Deny {
			return &p.Overrides[i]
		}
		if p.Overrides[i].Reject != nil {
			by = &p.Overrides[i]
		}
	}
	return by
}

// signable returns ErrOpen if a policy requires signed events in a chain without principals.
func (all people) signable(p *Policy) error {
	i := slices.IndexFunc(p.Overrides, func(o Override) bool { return o.Signed })
	if i < 0 || !all.Open() {
		return nil
	}
	return fmt.Errorf("events of kind %s must be signed, but nobody can register a key: %w", p.Overrides[i].Kind, ErrOpen)
}

// amendable returns an error if p denies its own amendment or a veto, if nobody could sign the
// events that p requires to be signed, or if p has a critical rule that the policy in force lacks.
func (s State) amendable(p *Policy) error {
	if locks := p.CheckAmendable(); len(locks) > 0 {
		return locks[0]
	}
	if err := s.signable(p); err != nil {
		return err
	}
	for _, r := range p.Rules {
		known := func(old Rule) bool { return old.ID == r.ID && old.When == r.When }
		if r.Severity == Critical && !r.Shadow && !slices.ContainsFunc(s.policy.Rules, known) {
			return fmt.Errorf("%w: %s", ErrUntried, r.ID)
		}
	}
	return nil
}

// livesBy returns an error if the holders of roles could not meet a policy's requirements:
// static separation would find a principal in two branches, or a required approval could never
// be given.
//
// If requesters can't approve their own requests, the amender does not count. Otherwise the
// next amendment might find no approver. The first policy has no amender. Chains without
// principals have no such requirements.
func (all people) livesBy(p *Policy, amender string) error {
	if all.Open() {
		return nil
	}
	if p.Separation == StaticSeparation {
		if err := all.Separated(); err != nil {
			return err
		}
	}
	others := p.besides(amender)
	if amender != "" {
		amend := p.approvalFor(catalog.GateGovernanceAmend, catalog.KindGovernanceAmend)
		if err := all.satisfies(&amend, others); err != nil {
			return fmt.Errorf("approval of the next amendment: %w", err)
		}
	}
	for i := range p.Approvals {
		a := &p.Approvals[i]
		if p.selfApproved() && slices.ContainsFunc(builtInApprovals(0), a.same) {
			continue // a development chain may have a single founder
		}
		if err := all.satisfies(a, others); err != nil {
			return fmt.Errorf("approval of gate %q, kind %q: %w", a.Gate, a.Kind, err)
		}
	}
	return nil
}

// selfApproved reports whether requesters may approve their own requests.
func (p *Policy) selfApproved() bool { return p.Separation == NoSeparation || p.Separation == "" }

// besides returns a function that reports whether someone may approve the requests of a principal.
func (p *Policy) besides(principal string) func(who string) bool {
	return func(who string) bool { return who != principal || p.selfApproved() }
}

// approvalFor returns the approval that the policy requires for an event in workspace system.
func (p *Policy) approvalFor(gate, kind string) Approval {
	return Approval{Workspace: catalog.SystemWorkspace, Kind: kind, Needs: p.NeedsOf(gate, catalog.SystemWorkspace, kind)}
}

// BuiltInApproval reports whether an approval is in the built-in policy for the same environment.
func (p *Policy) BuiltInApproval(a *Approval) bool {
	builtIn, err := BuiltIn(p.Environment)
	return err == nil && slices.ContainsFunc(builtIn.Approvals, a.same)
}

// same reports whether a and b have the same requirements for the same requests.
func (a *Approval) same(b Approval) bool {
	return compareApprovals(*a, b) == 0 && slices.Equal(a.NeedsText(), b.NeedsText())
}
