package check

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/text/plural"
)

// docket tracks requests and permits according to the entries so far. It only uses the chain, and
// shares no code with the gates that it checks.
type docket struct {
	f        *collector
	requests map[uint64]*request
	// reserved maps each event that was ever held back to its request.
	reserved map[chain.Key]uint64
	permits  map[uint64]*permit
	// reviews maps the id of each open review to the entry that declared the emergency. declared
	// also contains the closed ones.
	reviews, declared map[string]uint64
	// policy is the policy in force.
	policy policy
	people people
	// These are statistics for the notes.
	granted, used, hurried, amended, revoked int
}

// request is an event that was held back. Its entry's sequence identifies the request.
type request struct {
	key          chain.Key
	digest, hash string
	// gate held back an event of kind in workspace. For a permit, these are those of the operation.
	gate, workspace, source, kind string
	// actor is the requester.
	actor string
	// needs are the approvals that the request itself asks for, under the policy with that hash.
	needs  needs
	policy string
	// anyApprovers is set if the request only needs approvers for an item of the protect list. They act for no branch.
	anyApprovers bool
	// approvals are the approvals that still count.
	approvals []approval
	// over is the entry that committed the event or ended the request, or 0.
	over uint64
}

// approval is an approval by a principal, with a key and for a branch. policy is the last policy
// under which it counts.
type approval struct{ by, key, branch, policy string }

// needs are the required approvals: their number, the roles that may give them, and the branches
// that must be represented.
type needs struct {
	Count           int
	Roles, Branches []string
}

// policy contains a policy's requirements for requests.
type policy struct {
	hash       string
	Separation string     `json:"separation"`
	Approvals  []standard `json:"approvals"`
}

// standard is a policy's requirement for the requests that it selects.
type standard struct {
	Gate, Workspace, Kind string
	Wait                  int
	needs
}

// of returns the policy's requirement for a request. The most specific one counts: kind and
// workspace, kind, gate, or the default.
func (p *policy) of(q *request) standard {
	for _, by := range [][3]string{{"", q.workspace, q.kind}, {"", "", q.kind}, {q.gate, "", ""}, {}} {
		for _, a := range p.Approvals {
			if by == [3]string{a.Gate, a.Workspace, a.Kind} {
				return a
			}
		}
	}
	return standard{needs: needs{Count: 1, Roles: []string{"approver"}}}
}

// asks returns the requirement as text.
func (p *policy) asks(q *request) string {
	a := p.of(q)
	return fmt.Sprint(p.Separation, a.Count, a.Wait, a.Roles, a.Branches)
}

// needsOf returns the approvals that a request needs under a policy.
func (d *docket) needsOf(q *request, policy string) needs {
	switch {
	case policy == q.policy:
		return q.needs
	case policy != d.policy.hash || d.people.open(): // nothing is known about the policy, or it doesn't say
		return needs{Count: 1, Roles: q.needs.Roles}
	}
	n := d.policy.of(q).needs
	if q.workspace == catalog.SystemWorkspace && (q.kind == catalog.KindAuthGrant || q.kind == catalog.KindAuthRevoke) {
		n.Roles = slices.Concat(n.Roles, q.needs.Roles) // the role's own branch has a say under any policy
	}
	return n
}

// permit allows one event.
type permit struct {
	event chain.Key // only set for an emergency
	kind  string
	used  uint64 // the entry that used it, or 0
	over  uint64 // the entry that closed the emergency's review, or 0
}

// approvals checks that events which a gate held back only committed with enough approvals. The
// policy in force must require no more, and the approvers must still have had the right to approve.
// A request or permit must admit at most one event, and each emergency must open one review.
func (r *run) approvals() history.Verdict {
	f := find(Approvals, "Events that a gate held back are only in the chain after the approvals that policy requires, by people who still have the right to approve. Each request, permit and emergency admitted at most one event, and each emergency opened one review.")
	d := docket{f: &f, requests: map[uint64]*request{}, reserved: map[chain.Key]uint64{}, permits: map[uint64]*permit{}, reviews: map[string]uint64{}, declared: map[string]uint64{}}
	for i := range r.f.Entries {
		e := &r.f.Entries[i]
		d.admitted(e)
		if e.Payload == nil {
			continue
		}
		if err := d.read(e); err != nil {
			f.wrong("entry %d, %s: %v", e.Sequence, e.Kind, err)
		}
	}
	f.Checked = d.granted + d.used // without any approval, the run shows nothing
	f.note("%s, %d of them approved; %s, %d of them used; %s, %d of them for an admitted event, %d with an open review; %s, %s",
		plural.Of(len(d.requests), "request"), d.granted, plural.Of(len(d.permits)-len(d.declared), "permit"), d.used,
		plural.Of(len(d.declared), "emergency"), d.hurried, len(d.reviews), plural.Of(d.amended, "amendment"), plural.Of(d.revoked, "revocation"))
	return f.verdict()
}

// admitted checks the reason why an entry could commit.
func (d *docket) admitted(e *history.Entry) {
	held, wasHeld := d.reserved[e.Key]
	if e.Verdict == nil || e.Verdict.Request == 0 {
		if wasHeld {
			d.f.wrong("past its request: entry %d is %s, which request %d still holds back", e.Sequence, name(e.Key), held)
		}
	} else {
		d.grant(e, e.Verdict)
	}
	if e.Verdict == nil {
		return
	}
	seq := max(e.Verdict.Permit, e.Verdict.Emergency)
	if seq == 0 {
		return
	}
	p, ok := d.permits[seq]
	switch {
	case !ok:
		d.f.wrong("no permit: entry %d refers to entry %d, which is not a permit", e.Sequence, seq)
	case p.used != 0:
		d.f.wrong("used twice: permit %d admitted entry %d, and entry %d before", seq, e.Sequence, p.used)
	case p.over != 0:
		d.f.wrong("already reviewed: emergency %d admitted entry %d, but entry %d had closed its review", seq, e.Sequence, p.over)
	case p.event.Workspace != e.Key.Workspace || p.kind != e.Kind:
		d.f.wrong("another permit: entry %d has kind %s in workspace %s, but permit %d is for kind %s in %s", e.Sequence, e.Kind, e.Key.Workspace, seq, p.kind, p.event.Workspace)
	default:
		p.used = e.Sequence
		if e.Verdict.Emergency != 0 {
			d.hurried++
		} else {
			d.used++
		}
	}
}

// grant checks that the request in an entry's verdict had the required approvals.
func (d *docket) grant(e *history.Entry, v *chain.Verdict) {
	q, ok := d.requests[v.Request]
	switch {
	case !ok:
		d.f.wrong("no request: entry %d refers to entry %d, which is not a request", e.Sequence, v.Request)
		return
	case v.Decision == chain.Deny: // approved, but denied later: the entry stands for the event
		q.over = e.Sequence
		return
	case q.key != e.Key:
		d.f.wrong("another request: entry %d is %s, but request %d is about %s", e.Sequence, name(e.Key), v.Request, name(q.key))
		return
	case q.over != 0:
		d.f.wrong("already decided: request %d admitted entry %d, but entry %d had ended it", v.Request, e.Sequence, q.over)
		return
	}
	needs := d.needsOf(q, v.PolicyHash.String())
	by := make(map[string]bool)
	of := make(map[string]bool)
	for _, a := range q.approvals {
		if a.policy == v.PolicyHash.String() {
			by[a.by] = true
			of[a.branch] = true
		}
	}
	if len(by) < needs.Count {
		d.f.wrong("unapproved: request %d admitted entry %d, %s, with %d of %d approvals", v.Request, e.Sequence, name(e.Key), len(by), needs.Count)
	}
	for _, b := range needs.Branches {
		if !of[b] {
			d.f.wrong("unapproved: request %d admitted entry %d, %s, without the %s branch", v.Request, e.Sequence, name(e.Key), b)
		}
	}
	q.over = e.Sequence
	d.granted++
}

// read processes an entry about requests and permits.
func (d *docket) read(e *history.Entry) error {
	switch {
	case e.EndsRequest():
		return d.end(e)
	case e.Act() == history.Redact:
		return decoded(e, d.redact)
	case e.Kind == catalog.KindChainGenesis, strings.HasPrefix(e.Kind, "auth."):
		return d.heed(e)
	}
	switch e.Kind {
	case catalog.KindGovernanceEscalate:
		return decoded(e, d.escalate)
	case catalog.KindGovernanceApprove:
		return decoded(e, d.approve)
	case catalog.KindGovernancePermit, catalog.KindGovernanceWarn, catalog.KindChainEmergency:
		return decoded(e, d.allow)
	case catalog.KindGovernanceReviewClose:
		return decoded(e, d.closeReview)
	case catalog.KindGovernanceGenesis:
		return d.enact(e)
	case catalog.KindGovernanceAmend, catalog.KindGovernanceSupersede:
		d.amended++
		return d.enact(e)
	}
	return nil
}

// end processes an entry that ends a request.
func (d *docket) end(e *history.Entry) error {
	seq, err := e.Ended()
	if err != nil {
		return err
	}
	q, err := d.open(seq)
	if err == nil {
		q.over = e.Sequence
	}
	return err
}

// redact processes a redaction. If it deletes the event of a request, that request ends.
func (d *docket) redact(e *history.Entry, p *catalog.ChainRedact) error {
	if q := d.requests[uint64(p.TargetSeq)]; q != nil && q.over == 0 {
		q.over = e.Sequence
	}
	return nil
}

// maxReviews is the number of open reviews at which no further emergency can be declared.
const maxReviews = 2

// allowance is the payload of a permit or an emergency.
type allowance struct {
	Workspace, Source, ID, Kind string
	Review                      string `json:"review_id"` // of an emergency
}

// allow processes a permit or an emergency. An emergency opens a review. If it is declared again for
// the same event before that was submitted, it replaces the earlier declaration and its review.
func (d *docket) allow(e *history.Entry, a *allowance) error {
	event := chain.Key{Workspace: a.Workspace, Source: a.Source, ID: a.ID}
	review := a.Review
	d.permits[e.Sequence] = &permit{event: event, kind: a.Kind}
	if e.Kind != catalog.KindChainEmergency {
		return nil
	}
	if before, ok := d.declared[review]; ok || review == "" {
		if p := d.permits[before]; p == nil || p.event != event || p.used != 0 || p.over != 0 {
			return fmt.Errorf("it opens no new review: %q belongs to entry %d", review, before)
		}
		delete(d.permits, before)
		delete(d.reviews, review)
	}
	if len(d.reviews) >= maxReviews {
		return fmt.Errorf("it was declared while %d reviews were open", len(d.reviews))
	}
	d.reviews[review] = e.Sequence
	d.declared[review] = e.Sequence
	return nil
}

func (d *docket) closeReview(e *history.Entry, p *catalog.GovernanceReviewClose) error {
	declared, open := d.reviews[p.ReviewID]
	if !open {
		return fmt.Errorf("no review %q is open", p.ReviewID)
	}
	delete(d.reviews, p.ReviewID)
	d.permits[declared].over = e.Sequence
	return nil
}

// heed processes an entry about principals. An approval never counts again after its giver has lost
// the right to give it.
func (d *docket) heed(e *history.Entry) error {
	if e.Kind == catalog.KindAuthRevoke {
		d.revoked++
	}
	loses, err := d.people.read(e)
	if err != nil || loses == "" {
		return err
	}
	for _, q := range d.requests {
		if q.over != 0 {
			continue
		}
		q.approvals = slices.DeleteFunc(q.approvals, func(a approval) bool {
			return a.key == loses || a.by == loses && !d.people.may(a.by, a.branch, d.needsOf(q, a.policy).Roles, q, e.Time)
		})
	}
	return nil
}

// enact processes a new policy. Existing approvals still count if it has the same requirement for
// their request as the previous policy.
func (d *docket) enact(e *history.Entry) error {
	var p struct {
		Hash   string `json:"policy_hash"`
		To     string `json:"to_constitution"` // of a supersession
		Policy policy `json:"policy"`
	}
	if err := json.Unmarshal(e.Payload, &p); err != nil {
		return err
	}
	next := p.Policy
	next.hash = p.Hash + p.To
	for _, q := range d.requests {
		if q.over != 0 || d.policy.asks(q) != next.asks(q) {
			continue
		}
		for i := range q.approvals {
			if a := &q.approvals[i]; a.policy == d.policy.hash {
				a.policy = next.hash
			}
		}
	}
	d.policy = next
	return nil
}

func (d *docket) escalate(e *history.Entry, p *catalog.GovernanceEscalate) error {
	q := &request{
		key: chain.Key{Workspace: p.Workspace, Source: p.Source, ID: p.ID}, digest: p.Digest, hash: e.Hash.String(),
		gate: p.Gate, workspace: p.Workspace, source: p.Source, kind: p.Kind, actor: p.Actor, needs: needs{Count: 1},
	}
	if p.Workspace == catalog.SystemWorkspace && p.Kind == catalog.KindGovernancePermit {
		about := strings.SplitN(p.Subject, " ", 3)
		source, err := strconv.QuotedPrefix(about[len(about)-1])
		if len(about) < 3 || err != nil {
			return fmt.Errorf("it requests a permit with the invalid subject %q", p.Subject)
		}
		q.workspace = about[0]
		q.kind = about[1]
		q.source, _ = strconv.Unquote(source) // it is one
	}
	if e.Verdict != nil {
		q.policy = e.Verdict.PolicyHash.String()
	}
	for _, code := range p.Needs {
		switch what, n, _ := strings.Cut(code, "="); what {
		case "approvals":
			q.needs.Count, _ = strconv.Atoi(n)
			if q.needs.Count < 1 {
				return fmt.Errorf("it requires %q approvals, which is not a number", n)
			}
		case "from": // no workload has teams, so the checker counts no approvals for them
			count, err := strconv.Atoi(strings.TrimPrefix(n, "*:"))
			q.anyApprovers = err == nil && len(p.Needs) == 1
			q.needs.Count = max(q.needs.Count, count)
		case "role":
			q.needs.Roles = append(q.needs.Roles, n)
		case "branch":
			q.needs.Branches = append(q.needs.Branches, n)
		}
	}
	if want := d.policy.of(q).Count; q.policy == d.policy.hash && !d.people.open() && q.needs.Count < want {
		return fmt.Errorf("it requires %d approvals, but its policy requires %d", q.needs.Count, want)
	}
	if before, ok := d.reserved[q.key]; ok {
		return fmt.Errorf("%s was already held back by request %d", name(q.key), before)
	}
	d.requests[e.Sequence] = q
	d.reserved[q.key] = e.Sequence
	return nil
}

func (d *docket) approve(e *history.Entry, p *catalog.GovernanceApprove) error {
	q, err := d.open(uint64(p.RequestSeq))
	if err != nil {
		return err
	}
	if p.Digest != q.digest || p.RequestHash != q.hash || p.Decision != "approve" {
		return fmt.Errorf("it does not match request %d", p.RequestSeq)
	}
	if !d.people.may(p.Approver, p.Branch, d.needsOf(q, p.PolicyHash).Roles, q, e.Time) {
		return fmt.Errorf("%s is not allowed to decide request %d", p.Approver, p.RequestSeq)
	}
	if s := d.policy.Separation; p.Approver == q.actor && !d.people.open() && s != "" && s != "none" {
		return fmt.Errorf("%s is the requester of request %d", p.Approver, p.RequestSeq)
	}
	q.approvals = append(q.approvals, approval{by: p.Approver, key: p.KeyID, branch: p.Branch, policy: p.PolicyHash})
	return nil
}

// open returns a request that hasn't ended.
func (d *docket) open(seq uint64) (*request, error) {
	q, ok := d.requests[seq]
	switch {
	case !ok:
		return nil, fmt.Errorf("there is no request %d", seq)
	case q.over != 0:
		return nil, fmt.Errorf("request %d had been ended by entry %d", seq, q.over)
	}
	return q, nil
}
