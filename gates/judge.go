package gates

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// PermitProfile is the profile of a verdict that wasn't evaluated, since a permit lets the
// event through. The permit itself was evaluated.
const PermitProfile = "permit/1"

// ReasonPermitExpired: the event arrived after its permit had expired.
const ReasonPermitExpired = "permit-expired"

// ReasonSelfApproved: the requester was one of the approvers.
const ReasonSelfApproved = "self-approved"

// PermitSubject returns the subject of a governance.permit event, which asks for permission
// before an operation is carried out. The operation's gate decides about it. The source is
// quoted, since it can contain spaces. Workspaces and kinds can't.
func PermitSubject(workspace, kind, source, subject string) string {
	return workspace + " " + kind + " " + strconv.Quote(source) + " " + subject
}

// ParsePermitSubject splits the result of PermitSubject.
func ParsePermitSubject(text string) (workspace, kind, source, subject string) {
	workspace, rest, _ := strings.Cut(text, " ")
	kind, rest, _ = strings.Cut(rest, " ")
	if quoted, err := strconv.QuotedPrefix(rest); err == nil {
		source, _ = strconv.Unquote(quoted) // can't fail: QuotedPrefix has checked it
		subject = strings.TrimPrefix(rest[len(quoted):], " ")
	}
	return workspace, kind, source, subject
}

// IsPermit reports whether an event of a kind is a permit. If the verdict is a warning, a
// permit is recorded as governance.warn.
func IsPermit(workspace, kind string) bool {
	return workspace == catalog.SystemWorkspace && (kind == catalog.KindGovernancePermit || kind == catalog.KindGovernanceWarn)
}

// About returns what a gate decides about: the event itself, or the operation for which it
// requests a permit.
func (e *Event) About() Event {
	a := *e
	if IsPermit(e.Workspace, e.Kind) {
		a.Workspace, a.Kind, a.Source, a.Subject = ParsePermitSubject(e.Subject)
	}
	return a
}

// SuspensionLasts is how long a critical rule suspends a principal.
const SuspensionLasts = time.Hour

// Suspends returns the suspension that follows from a verdict on a principal's event, whose
// entry has the time now. If a critical rule fired, and didn't just fail, the principal loses
// its grants for that workspace and gate. The last principal of a branch there isn't suspended,
// and neither is anyone in an open chain.
func (s State) Suspends(e Event, v *chain.Verdict, now int64) (Suspension, bool) {
	i := slices.IndexFunc(v.Rules, func(o chain.RuleOutcome) bool { return o.Severity == string(Critical) && !o.Failed })
	if i < 0 || beyondRules(v.Gate) {
		return Suspension{}, false
	}
	x := Suspension{
		Principal: e.Principal, Workspace: e.About().Workspace, Gate: v.Gate, Rule: v.Rules[i].ID, Until: now + int64(SuspensionLasts),
	}
	// Don't record a suspension that can't be folded, or no node could continue. For example, a
	// permit can be requested for a workspace with an invalid name.
	payload, err := json.Marshal(catalog.AuthSuspend{Principal: x.Principal, Scope: x.Scope(), Rule: x.Rule, Until: x.Until})
	if err == nil {
		_, err = s.Fold(Fact{
			Workspace: catalog.SystemWorkspace, Kind: catalog.KindAuthSuspend, Principal: clusterPrincipal, Time: now + 1, Payload: payload, New: true,
		})
	}
	return x, err == nil
}

// Action returns the kind of the operation that a gate decides about.
func (e *Event) Action() string { return e.About().Kind }

// Plain reports whether a verdict depends on the event's workspace, kind and declared
// effect alone: no rules are in force, no permits are open, and nothing must be signed.
func (s State) Plain() bool { return s.enforced == nil && len(s.docket.permits) == 0 && !s.signs }

// MustSign reports whether the policy requires the submitter's signature on an event. Such
// events can't have a permit, which would be as good as the event but has no signature. Events
// in workspace system are exempt, since they come from nodes, which have no registered keys.
func (s State) MustSign(e Event) bool {
	if !s.signs {
		return false
	}
	about := e.About()
	if about.Workspace == catalog.SystemWorkspace {
		return false
	}
	for _, selector := range [...]Override{{Kind: about.Kind}, {Workspace: about.Workspace, Kind: about.Kind}} {
		if i, ok := slices.BinarySearchFunc(s.policy.Overrides, selector, CompareOverrides); ok && s.policy.Overrides[i].Signed {
			return true
		}
	}
	return false
}

// Signs reports whether a key is registered for a principal, and not revoked.
func (s State) Signs(principal, keyID string) bool {
	key, ok := s.Key(keyID)
	return ok && !key.Revoked && key.Principal == principal
}

// GateOf returns the name of an event's gate, or "".
func (s State) GateOf(e Event) string {
	about := e.About()
	return s.GateIn(about.Workspace, about.Kind)
}

// Judge decides about an event. It does the same as Evaluate, unless a permit or an emergency
// lets the event through. p is nil if there is neither. Judge doesn't see the payload, which
// may be redacted by the time the verdict is evaluated again. The payload only determines which
// permit the event may use, and the verdict records that.
func (s State) Judge(e Event, p *OpenPermit) (v chain.Verdict, gated bool, err error) {
	about := e.About()
	v, gated, err = s.Evaluate(about)
	if err != nil || !gated {
		return v, gated, err
	}
	if len(s.branchesAsked(&about)) > 0 {
		raise(&v, chain.Escalate, ReasonBranch)
		slices.Sort(v.Reasons)
	}
	switch {
	case p != nil && !p.Emergency:
		v = chain.Verdict{
			Gate: v.Gate, Decision: chain.Permit, Revision: v.Revision, PolicyHash: v.PolicyHash,
			Declared: v.Declared, Effective: v.Effective, Profile: PermitProfile, Permit: p.Sequence,
		}
		if s.Lapsed(p) {
			raise(&v, chain.Warn, ReasonPermitExpired)
		}
	case v.Decision != chain.Escalate:
	case e.Workspace == catalog.SystemWorkspace && IsNode(e.Principal) && ChangesVoters(e.Kind):
		v.Decision = chain.Permit
	case p != nil && !s.Lapsed(p):
		v.Decision, v.Emergency = chain.Emergency, p.Sequence
	case e.Workspace == catalog.SystemWorkspace && e.Kind == catalog.KindChainEmergency:
		// The fold checks whether the emergency may be declared.
		v.Decision = chain.Emergency
	}
	return v, true, nil
}

// ChangesVoters reports whether an event of a kind adds or removes a voter. If a leader makes
// such a change by itself, it requires no approval: it replaces a dead node with a new one,
// which a cluster needs most when operators can't reach it.
func ChangesVoters(kind string) bool {
	return kind == catalog.KindClusterPeerRemove || kind == catalog.KindClusterPromote || kind == catalog.KindClusterDemote
}

// Grant returns the verdict on the event of a granted request. An event that still requires
// approval is permitted. An event that the policy now denies stays denied.
func (s State) Grant(e Event, request uint64) (chain.Verdict, error) {
	r, ok := s.Request(request)
	if !ok || r.Workspace != e.Workspace || r.Source != e.Source || r.ID != e.ID || r.Kind != e.Kind {
		return chain.Verdict{}, fmt.Errorf("%w: %d, for the event", ErrNoRequest, request)
	}
	if err := s.granted(&r); err != nil {
		return chain.Verdict{}, err
	}
	about := e.About()
	v, gated, err := s.Evaluate(about)
	if err != nil {
		return chain.Verdict{}, err
	}
	if !gated { // the catalog has changed since
		v = chain.Verdict{Gate: r.Gate, Decision: chain.Permit, Revision: s.revision, PolicyHash: s.policyHash, Declared: e.Declared, Profile: PermitProfile}
	}
	if v.Decision == chain.Escalate {
		v.Decision = chain.Permit
	}
	if slices.ContainsFunc(r.Approvals, func(a Given) bool { return r.Asked(a.Principal) && s.ApprovalCounts(&r, &a) }) {
		v.Reasons = append(v.Reasons, ReasonSelfApproved)
		slices.Sort(v.Reasons)
	}
	v.Request = request
	return v, nil
}

// ErrNotSubmitter: the event's principal has no submitter role for it, or is suspended.
var ErrNotSubmitter = errors.New("the principal is not allowed to submit this event")

// Submitted returns ErrNotSubmitter if the event's principal may not submit it, or may not
// request a permit for it. Other events in workspace system are checked when they are applied.
// Nobody can act on behalf of another principal yet.
func (s State) Submitted(e *Event) error {
	if e.OnBehalfOf != "" {
		return fmt.Errorf("%w: %s, on behalf of %s", ErrNotSubmitter, e.Principal, e.OnBehalfOf)
	}
	if e.Workspace == catalog.SystemWorkspace && !IsPermit(e.Workspace, e.Kind) || s.Submits(e.Principal, *e) {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrNotSubmitter, e.Principal)
}

// Enters returns an error if the event of a granted request may no longer commit.
func (s State) Enters(e Event) error {
	if err := s.Submitted(&e); err != nil {
		return err
	}
	if s.catalog.Retired(e.Kind) {
		return fmt.Errorf("%w: %s", catalog.ErrRetiredKind, e.Kind)
	}
	return nil
}

// NeedsText returns the requirements as governance.escalate has them: codes such as
// "approvals=1", "role=approver", "branch=judicial", "wait=86400".
func (n *Needs) NeedsText() []string {
	codes := []string{fmt.Sprintf("approvals=%d", n.Count)}
	for _, r := range n.Roles {
		codes = append(codes, "role="+string(r))
	}
	for _, b := range n.Branches {
		codes = append(codes, "branch="+string(b))
	}
	if n.Wait > 0 {
		codes = append(codes, fmt.Sprintf("wait=%d", int64(n.Wait.Seconds())))
	}
	return codes
}
