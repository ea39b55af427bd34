package gates

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates/facts"
)

// Request is an escalated event that waits for a decision.
type Request struct {
	// Sequence and Hash are those of the governance.escalate entry. The sequence
	// identifies the request.
	Sequence uint64
	Hash     [32]byte
	// Opened and Expires are in Unix nanoseconds. A request expires if it still lacks approvals
	// at that time. See State.Covered for when deadlines pass.
	Opened, Expires int64
	// Workspace, Source and ID are the event's key. Kind, Subject and Digest are the
	// event's as well.
	Workspace, Source, ID string
	Kind, Subject         string
	Digest                string
	// Gate required the approval. Actor submitted the event.
	Gate, Actor string
	Approvals   []Given
	// Since is when the waiting period began: when the newest approval came, or when a veto
	// ended without effect.
	Since int64
	// Vetoes are the principals that vetoed the request, each once.
	Vetoes []string
	// Facts are those in the request's verdict.
	Facts facts.Set
	// Call is the entry with the arguments, if the request is for the permit of a call. Otherwise it is 0.
	Call uint64
	// ErasableNames is set if only the envelope beside the request's entry has the subject. Subject is "" then.
	ErasableNames bool
}

// maxGiven limits the approvals that count for one request, over all its branches and teams.
const maxGiven = 16 * MaxApprovals

// Given is an approval.
type Given struct {
	Sequence       uint64
	Principal, Key string
	Branch         Branch
	// Policy is the newest policy under which the approval counts: the one in force when it was
	// given, or a later one with the same requirements for the request. It is zero once the
	// approver has lost the right to decide.
	Policy [32]byte
}

func (a *Given) void() bool { return a.Policy == [32]byte{} }

// Errors of decisions about requests.
var (
	ErrSignature     = errors.New("the signature does not match the key and this decision")
	ErrForeignKey    = errors.New("the decision is signed with a key that is not the caller's")
	ErrOtherDecision = errors.New("the decision does not match the request")
	ErrPolicyMoved   = errors.New("the policy has changed since this decision was made")
	ErrOwnRequest    = errors.New("requesters cannot approve their own requests")
	ErrDecidedTwice  = errors.New("this principal or key has already approved the request")
	ErrNotApprover   = errors.New("the principal has no role that can decide this request")
	ErrSuspended     = errors.New("the principal is suspended")
	ErrExpired       = errors.New("the request has expired")
	ErrNotRequester  = errors.New("only the requester can withdraw a request")
)

// Errors of requests that are not granted.
var (
	// ErrUnapproved: approvals are missing.
	ErrUnapproved = errors.New("approvals are missing")
	// ErrWaiting: the waiting period is not over.
	ErrWaiting = errors.New("the waiting period is not over")
	// ErrStayed: another request would veto this one, or redact its event, and is not decided yet.
	ErrStayed = errors.New("another request must be decided first")
)

func requestSequence(r *Request) uint64 { return r.Sequence }

// Requests returns the pending requests, oldest first. Callers must not change them.
func (d docket) Requests() []*Request { return d.requests }

// Request returns a pending request.
func (d docket) Request(seq uint64) (Request, bool) {
	i, ok := position(d.requests, seq, requestSequence)
	if !ok {
		return Request{}, false
	}
	return *d.requests[i], true
}

// about returns what a request is for: its event, or the operation that a permit would allow.
// This determines who decides, and how many approvals are needed.
func (r *Request) about() Event {
	e := Event{Workspace: r.Workspace, Source: r.Source, ID: r.ID, Kind: r.Kind, Subject: r.Subject, Principal: r.Actor, Facts: r.Facts}
	e.ErasableSubject = r.ErasableNames
	return e.About()
}

func (s State) needs(r *Request) Needs { return s.NeedsOf(r.Gate, r.about()) }

// NeedsOf returns what the policy requires of a request for an event that a gate escalated. In
// an open chain, which has only one principal, one approval is enough.
func (s State) NeedsOf(gate string, e Event) Needs {
	if s.policy == nil {
		return Needs{Count: 1, TTL: time.Hour}
	}
	about := e.About()
	n := s.policy.NeedsOf(gate, about.Workspace, about.Kind)
	if s.Open() {
		n.Count = 1
		n.Branches = nil
	}
	if teams, ttl := s.teamNeeds(&about); teams != nil {
		// The protect list takes the place of the built-in approval for all other requests.
		if a := s.policy.approvalOf(gate, about.Workspace, about.Kind); a == nil || a.same(builtInApprovals(0)[0]) {
			n = Needs{TTL: n.TTL}
		}
		n.Teams = teams
		n.TTL = cmp.Or(ttl, n.TTL)
	}
	for _, b := range s.branchesNeeded(&about) {
		n = n.with(b)
	}
	return n
}

// Missing is what a request still lacks.
type Missing struct {
	// Approvals is the least number of further approvals. One person's can count in several places.
	Approvals int
	Branches  []Branch
	// Roles are the roles that allow an approval. An approver needs one of them, or one of Teams.
	Roles []Role
	// Teams are the needs of the protect list that aren't met yet.
	Teams []MissingTeam
}

// MissingTeam is a need of the protect list, with the number of approvals that it still lacks.
type MissingTeam struct {
	TeamNeed
	// Who could give them.
	Who []string
}

// awaits reports whether an approval is for a branch or team that still has to approve.
func (m Missing) awaits(a *Given) bool {
	return slices.Contains(m.Branches, a.Branch) || slices.ContainsFunc(m.Teams, func(t MissingTeam) bool { return slices.Contains(t.Who, a.Principal) })
}

func (m *Missing) any() bool { return m.Approvals > 0 || len(m.Branches) > 0 }

// ApprovalCounts reports whether an approval still counts. The approver must hold a suitable
// role, must not be suspended and must not have lost the key. The policy must still have the
// same requirements.
func (s State) ApprovalCounts(r *Request, a *Given) bool {
	key, ok := s.Key(a.Key)
	return (s.Open() || ok && !key.Revoked) && a.Policy == s.policyHash && s.mayDecide(r, a.Principal, a.Branch) == nil
}

// Missing returns what a request still lacks.
func (s State) Missing(r *Request) Missing {
	needs := s.needs(r)
	m := Missing{Approvals: needs.Count, Roles: needs.Roles}
	about := r.about()
	given := make(map[Branch]bool)
	var approvers []string
	for i := range r.Approvals {
		a := &r.Approvals[i]
		if !s.ApprovalCounts(r, a) {
			continue
		}
		approvers = append(approvers, a.Principal)
		if s.holdsFor(&needs, &about, a.Principal, a.Branch) {
			m.Approvals--
			given[a.Branch] = true
		}
	}
	m.Approvals = max(m.Approvals, 0)
	for _, b := range needs.Branches {
		if !given[b] {
			m.Branches = append(m.Branches, b)
		}
	}
	if needs.Teams != nil && !m.any() {
		m.Roles = nil
	}
	for _, n := range needs.Teams {
		n.Count -= count(approvers, func(name *string) bool { return s.eligible(&n, &about, *name) })
		if n.Count > 0 {
			who := slices.DeleteFunc(s.Eligible(&n, about), func(name string) bool { return slices.Contains(approvers, name) || s.lostKeys(name) })
			m.Teams = append(m.Teams, MissingTeam{n, who})
			m.Approvals = max(m.Approvals, n.Count)
		}
	}
	return m
}

// takesFrom reports whether a request would revoke a role of a principal.
func (r *Request) takesFrom(principal string) bool {
	about := r.about()
	return about.Workspace == catalog.SystemWorkspace && about.Kind == catalog.KindAuthRevoke && losesRole(nil, about.Subject, principal)
}

// concerns reports whether a request affects a principal, who then must not decide it.
func (s *State) concerns(r *Request, principal string) bool {
	about := r.about()
	concerns := ActOf(about.Workspace, about.Kind).concerns
	return concerns != nil && !s.Open() && concerns(s, about.Subject, principal)
}

var errOwn = fmt.Errorf("%w: it concerns the principal's own access or own request", ErrNotApprover)

// mayDecide returns nil if a principal may decide a request for a branch. It does not check
// concerns.
func (s State) mayDecide(r *Request, principal string, branch Branch) error {
	if s.Open() {
		return nil
	}
	about := r.about()
	if s.Suspended(principal, about.Workspace, r.Gate) {
		return ErrSuspended
	}
	if r.takesFrom(principal) { // unlike the rest of concerns, this also stops approvals from counting
		return errOwn
	}
	needs := s.needs(r)
	member := slices.ContainsFunc(needs.Teams, func(n TeamNeed) bool { return s.eligible(&n, &about, principal) })
	switch {
	case s.holdsFor(&needs, &about, principal, branch), member && branch == "":
		return nil
	case needs.Teams != nil && principal == r.Actor:
		return ErrOwnRequest
	case needs.Teams != nil:
		return fmt.Errorf("%w: it needs %s", ErrNotApprover, needs.Describe())
	}
	roles := make([]string, len(needs.Roles))
	for i, role := range needs.Roles {
		roles[i] = string(role)
	}
	err := fmt.Errorf("%w: it needs the role %s", ErrNotApprover, strings.Join(roles, " or "))
	if branch != "" {
		err = fmt.Errorf("%w, for branch %s", err, branch)
	}
	return err
}

// holdsFor reports whether a principal has one of the roles that a request needs, for a branch.
func (s *State) holdsFor(n *Needs, about *Event, principal string, branch Branch) bool {
	return s.Open() || slices.ContainsFunc(n.Roles, func(role Role) bool {
		return role.Branch() == branch && s.Holds(principal, role, about.Workspace, about.Kind, about.Source)
	})
}

// BranchFor returns the branch for which a principal may decide a request. It prefers a branch
// that still has to approve. Members of a team decide for no branch.
func (s State) BranchFor(r *Request, principal string) (Branch, error) {
	if s.concerns(r, principal) {
		return "", errOwn
	}
	missing := s.Missing(r).Branches
	needs := s.needs(r)
	about := r.about()
	var first *Branch
	for _, role := range needs.Roles {
		b := role.Branch()
		if !s.holdsFor(&needs, &about, principal, b) || s.mayDecide(r, principal, b) != nil {
			continue
		}
		if slices.Contains(missing, b) {
			return b, nil
		}
		if first == nil {
			first = &b
		}
	}
	if first == nil {
		return "", s.mayDecide(r, principal, "")
	}
	return *first, nil
}

// Granted returns nil if a request has everything that it needs, so its event may commit. If it
// can still get there, the error is ErrUnapproved, ErrWaiting or ErrStayed. Any other error
// means that the request has ended.
func (s State) Granted(seq uint64) error {
	r, ok := s.Request(seq)
	if !ok {
		return fmt.Errorf("%w: %d", ErrNoRequest, seq)
	}
	if err := s.granted(&r); err != nil {
		return err
	}
	if redaction, ok := s.redactions()[strconv.FormatUint(seq, 10)]; ok {
		return fmt.Errorf("%w: request %d would redact the event", ErrStayed, redaction)
	}
	return nil
}

// pendingOf returns the pending requests for events of a kind in workspace system,
// by their subject.
func (d docket) pendingOf(kind string) map[string]uint64 {
	var all map[string]uint64
	for _, r := range d.requests {
		if r.Workspace == catalog.SystemWorkspace && r.Kind == kind {
			if all == nil {
				all = make(map[string]uint64)
			}
			all[r.Subject] = r.Sequence
		}
	}
	return all
}

// over reports whether an error of Granted means that the request can no longer be granted.
func over(err error) bool {
	return err != nil && !errors.Is(err, ErrUnapproved) && !errors.Is(err, ErrWaiting) && !errors.Is(err, ErrStayed)
}

func (s State) granted(r *Request) error { return s.grantedBut(r, s.stays()) }

func (s State) grantedBut(r *Request, stays map[string]uint64) error {
	if obsolete := ActOf(r.Workspace, r.Kind).obsolete; obsolete != nil {
		state := s // a copy, so that other requests allocate nothing
		if err := obsolete(&state, r.Subject); err != nil {
			return err
		}
	}
	needs := s.needs(r)
	if m := s.Missing(r); m.any() {
		if s.docket.covered >= r.Expires {
			return ErrExpired
		}
		return fmt.Errorf("%w: %d of %d", ErrUnapproved, m.Approvals, max(needs.Count, m.Approvals))
	}
	if veto, ok := stays[strconv.FormatUint(r.Sequence, 10)]; ok {
		return fmt.Errorf("%w: request %d", ErrStayed, veto)
	}
	if needs.Wait > 0 && s.docket.covered < r.Since+int64(needs.Wait) {
		return ErrWaiting
	}
	if s.docket.covered >= s.lapses(r) {
		return ErrExpired
	}
	return nil
}

// Commits returns the earliest time at which the event of an approved request can commit, in
// Unix nanoseconds.
func (s State) Commits(r *Request) int64 { return r.Since + int64(s.needs(r).Wait) }

// commitsWithin is the minimum time that an approved event has to commit, since the cluster may
// have no leader at first.
const commitsWithin = time.Hour

// lapses returns when an approved request ends if its event hasn't committed. So a leader that
// withholds the event can't choose when it commits.
func (s State) lapses(r *Request) int64 { return max(r.Expires, s.Commits(r)+int64(commitsWithin)) }
