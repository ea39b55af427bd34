package client

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// Request is an event that waits for approval.
type Request struct {
	// Sequence identifies the request. It is that of the entry that holds the event back.
	Sequence uint64 `json:"sequence"`
	// State is "open", "waiting" (approved, but the waiting period isn't over), "stayed" (by a veto
	// that is not decided yet) or "ready".
	State string `json:"state"`
	// Workspace, Source, ID, Kind and Subject are those of the event. Digest is the event's digest
	// in hexadecimal.
	Workspace string `json:"workspace"`
	Source    string `json:"source"`
	ID        string `json:"id"`
	Kind      string `json:"kind"`
	Subject   string `json:"subject,omitempty"`
	Digest    string `json:"digest"`
	// Gate is the gate that requires the approval. Actor is the requester. OnBehalfOf is
	// reserved, and always empty.
	Gate       string `json:"gate"`
	Actor      string `json:"actor"`
	OnBehalfOf string `json:"on_behalf_of,omitempty"`
	// Opened is the time of the request. It must be approved before Expires. Once approved, the
	// event commits at Commits at the earliest.
	Opened  time.Time `json:"opened"`
	Expires time.Time `json:"expires"`
	Commits time.Time `json:"commits,omitzero"`
	// Missing is the number of missing approvals, and MissingBranches are the branches that they
	// must come from. An approver needs one of Roles.
	Missing         int        `json:"missing"`
	MissingBranches []string   `json:"missing_branches,omitempty"`
	Roles           []string   `json:"roles,omitempty"`
	Approvals       []Approval `json:"approvals,omitempty"`
	// Teams are the approvals that the policy's protect list still requires. One approval can count
	// for several.
	Teams []TeamNeed `json:"teams,omitempty"`
	// Stuck is set if too few people can give the missing approvals at the moment, as after a departure.
	Stuck bool `json:"stuck,omitempty"`
	// Veto is the pending request that would veto this one, or 0. VetoBy is the judge who has asked for it.
	Veto   uint64 `json:"veto,omitempty"`
	VetoBy string `json:"veto_by,omitempty"`
	// Facts are the payload's fields that the policy read, as JSON texts. Unknown ones are "".
	Facts map[string]string `json:"facts,omitempty"`
	// Summary is the command, or the amount and other fields, if the caller may see the event. A long one is
	// shortened. [Reader.Request] doesn't set it.
	Summary string `json:"summary,omitempty"`
	// Hash is that of the request's entry. If you set it, [Client.Decide] signs only a text that names this hash.
	Hash chain.Hash `json:"-"`
}

// TeamNeed is a number of approvals that a request still needs from some teams.
type TeamNeed struct {
	// Teams is empty if every approver and team member may approve.
	Teams   []string `json:"teams,omitempty"`
	Missing int      `json:"missing"`
	// Who lists the principals who could give the approvals.
	Who []string `json:"who"`
	// SignsIn is set if the first of Who signs in, and has no token file. If Who is empty, it is set if
	// people can join by signing in.
	SignsIn bool `json:"signs_in,omitempty"`
}

// Approval is one principal's approval of a request.
type Approval struct {
	Sequence  uint64 `json:"sequence"`
	Principal string `json:"principal"`
	Branch    string `json:"branch,omitempty"`
	KeyID     string `json:"key_id,omitempty"`
	// Void reports that the approval no longer counts: the approver has lost the role or the key,
	// or the policy has changed.
	Void bool `json:"void,omitempty"`
	// Self reports that the approver is the requester. Only a policy without separation of branches
	// allows this.
	Self bool `json:"self,omitempty"`
	// Reason is the approver's reason, if any. Only [Reader.Request] sets it.
	Reason string `json:"reason,omitempty"`
}

func requestFrom(p *exonodev1.Request) Request {
	r := Request{
		Sequence: p.GetSequence(), State: p.GetState(), Workspace: p.GetWorkspace(), Source: p.GetSource(), ID: p.GetId(),
		Kind: p.GetKind(), Subject: p.GetSubject(), Digest: p.GetDigest(), Gate: p.GetGate(), Actor: p.GetActor(), OnBehalfOf: p.GetOnBehalfOf(),
		Opened: unix(p.GetOpenedUnixNano()), Expires: unix(p.GetExpiresUnixNano()), Commits: unix(p.GetCommitsUnixNano()),
		Missing: int(p.GetMissing()), MissingBranches: p.GetMissingBranches(), Roles: p.GetRoles(), Facts: p.GetFacts(),
		Summary: p.GetSummary(), Stuck: p.GetStuck(), Veto: p.GetVeto(), VetoBy: p.GetVetoBy(),
	}
	for _, t := range p.GetTeams() {
		r.Teams = append(r.Teams, TeamNeed{Teams: t.GetTeams(), Missing: int(t.GetMissing()), Who: t.GetWho(), SignsIn: t.GetSignsIn()})
	}
	for _, a := range p.GetApprovals() {
		by := a.GetPrincipal()
		r.Approvals = append(r.Approvals, Approval{
			Sequence: a.GetSequence(), Principal: by, Branch: a.GetBranch(), KeyID: a.GetKeyId(), Void: a.GetVoid(), Self: by == r.Actor || by == r.OnBehalfOf,
			Reason: a.GetReason(),
		})
	}
	return r
}

// Requests returns the pending requests, oldest first. It lists only those that the caller is
// allowed to see.
func (r Reader) Requests(ctx context.Context) ([]Request, error) {
	res, err := invoke(ctx, r, repeatable, (*services).ListRequests, &exonodev1.ListRequestsRequest{Consistency: r.consistency()})
	return listOf(res.GetRequests(), err, requestFrom)
}

// Request returns a pending request. If there is none with this sequence, the error is an
// [*api.Error] with the code api.NotFound.
func (r Reader) Request(ctx context.Context, sequence uint64) (Request, error) {
	res, err := r.request(ctx, sequence)
	return requestFrom(res.GetRequest()), err
}

func (r Reader) request(ctx context.Context, sequence uint64) (*exonodev1.GetRequestResponse, error) {
	return try(ctx, r, repeatable, func(ctx context.Context, ep *endpoint) (*exonodev1.GetRequestResponse, error) {
		res, err := ep.rpc().GetRequest(ctx, &exonodev1.GetRequestRequest{Sequence: sequence, Consistency: r.consistency()})
		if err == nil && res.GetRequest().GetSequence() != sequence {
			err = &VerifyError{ep.address, sequence, "the node returned another request"}
		}
		return res, err
	})
}

// Requested returns the entry of a pending request. It contains the event whose digest an approver
// signs. If the caller may neither decide the request nor read its entry, the error is an
// [*api.Error] with the code api.Unauthorized.
func (r Reader) Requested(ctx context.Context, sequence uint64) (Entry, error) {
	request, _, err := r.RequestedCall(ctx, sequence)
	return request, err
}

// RequestedCall is like Requested. If the event is the permit of a guarded call, it also returns the entry with the
// call's arguments. Check that the permit names that entry.
func (r Reader) RequestedCall(ctx context.Context, sequence uint64) (request Entry, call *Entry, err error) {
	req := &exonodev1.GetRequestedRequest{Sequence: sequence, Consistency: r.consistency()}
	request, err = fetch(ctx, r, (*services).GetRequested, req, func(res *exonodev1.GetRequestedResponse, address string) (Entry, error) {
		if res.GetCall() != nil {
			e, err := checkEntry(res.GetCall(), address)
			if err != nil {
				return Entry{}, err
			}
			call = &e
		}
		return r.entry(res.GetEntry(), sequence, address)
	})
	return request, call, err
}

// Decision is an approval or a rejection.
type Decision struct {
	// Approve approves the request. Otherwise it is rejected, which requires a Reason. The chain
	// records the reason in both cases, unless it repeats a name that the request would erase.
	Approve bool
	Reason  string
	// Key signs the decision. It must be registered for the caller. A chain without principals
	// doesn't need it.
	Key ed25519.PrivateKey
}

// Decided is the outcome of a decision.
type Decided struct {
	// Sequence is that of the decision's entry.
	Sequence uint64 `json:"sequence"`
	// Final reports that the decision settled the request. Otherwise more approvals are missing, or
	// the waiting period isn't over.
	Final bool `json:"final"`
}

// Decide approves or rejects a request. Before it signs, it checks that the text to sign is about
// this request, its event and this decision; otherwise the error is a [*VerifyError]. If no answer
// came, the outcome is unknown: check it with Request.
func (c *Client) Decide(ctx context.Context, r Request, d Decision) (Decided, error) {
	told, err := c.request(ctx, r.Sequence)
	req := &exonodev1.DecideRequest{Sequence: r.Sequence, Approve: d.Approve, Reason: d.Reason, Branch: told.GetBranch()}
	if api.CodeOf(err) == api.NotFound {
		return c.decide(ctx, req) // the request is over; let the cluster record the attempt
	}
	if err != nil {
		return Decided{}, err
	}
	word := "reject"
	message := told.GetRejectMessage()
	if d.Approve {
		word = "approve"
		message = told.GetApproveMessage()
	}
	if problem := otherDecision(message, &r, word); problem != "" {
		return Decided{}, &VerifyError{"the cluster", r.Sequence, "the text to sign " + problem}
	}
	req.Message = message
	if d.Key != nil {
		req.KeyId = keyID(d.Key)
		req.Signature = ed25519.Sign(d.Key, []byte(message))
	}
	return c.decide(ctx, req)
}

func (c *Client) decide(ctx context.Context, req *exonodev1.DecideRequest) (Decided, error) {
	res, err := invoke(ctx, c.Reader, once, (*services).Decide, req)
	return Decided{Sequence: res.GetSequence(), Final: res.GetDecided()}, err
}

// keyID returns a key's ID, as gates.KeyID does. Importing that package would add the policy engine
// to every program that uses this one.
func keyID(key ed25519.PrivateKey) string {
	sum := sha256.Sum256(append([]byte("exonode/key-id/1\n"), key.Public().(ed25519.PublicKey)...))
	return hex.EncodeToString(sum[:8])
}

// otherDecision returns how a text to sign differs from the decision about a request, or "". The
// text is that of gates.State.DecisionMessage.
func otherDecision(message string, r *Request, word string) string {
	lines := strings.Split(message, "\n")
	if len(lines) == 10 && strings.HasPrefix(lines[8], "after ") { // an approval that replaces a void one
		lines = slices.Delete(lines, 8, 9)
	}
	if len(lines) != 9 || lines[0] != "exonode/decision/v1" || lines[8] != "" {
		return "is not a decision"
	}
	switch {
	case !strings.HasPrefix(lines[1], "chain "):
		return "names no chain"
	case !strings.HasPrefix(lines[2], "epoch "):
		return "names no epoch"
	case !strings.HasPrefix(lines[3], fmt.Sprintf("request %d ", r.Sequence)),
		r.Hash != chain.Hash{} && lines[3] != fmt.Sprintf("request %d %s", r.Sequence, r.Hash):
		return "is about another request"
	case !strings.HasPrefix(lines[5], "policy "):
		return "names no policy"
	case lines[4] != "event "+r.Digest:
		return "is about another event"
	case lines[6] != "decision "+word:
		return "is another decision"
	case lines[7] != fmt.Sprintf("expires %d", r.Expires.UnixNano()):
		return "has another expiry time"
	}
	return ""
}

// Withdraw withdraws one of the caller's own requests. It returns the sequence of the entry that
// records it.
//
// If the caller has rejected the request of a guarded call, Withdraw takes that rejection back.
func (c *Client) Withdraw(ctx context.Context, request uint64, reason string) (uint64, error) {
	return sequenceOf(invoke(ctx, c.Reader, once, (*services).Withdraw, &exonodev1.WithdrawRequest{Sequence: request, Reason: reason}))
}

// Veto stays a request, and records the reason. The request ends once the veto is confirmed. If
// confirmed is false, another judge has to approve the request whose sequence is returned.
func (c *Client) Veto(ctx context.Context, request uint64, reason string) (sequence uint64, confirmed bool, err error) {
	res, err := invoke(ctx, c.Reader, once, (*services).Veto, &exonodev1.VetoRequest{Sequence: request, Reason: reason})
	return res.GetSequence(), res.GetConfirmed(), err
}

// Emergency explains why an event can't wait for approval.
type Emergency struct {
	// Reason is recorded in the chain.
	Reason string
	// Review is the time limit for the review. The default is three days.
	Review time.Duration
}

// DeclareEmergency lets one event commit that policy would otherwise hold for approval, and opens a
// review of it. Submit the event soon afterwards. If the event wouldn't have to wait, nothing is
// declared and the sequence is 0.
//
// The declaration is valid for exactly this event. DeclareEmergency adds the declaration to the
// event's causes, and a salt if it has none, so an event that was signed before must be signed
// again.
func (c *Client) DeclareEmergency(ctx context.Context, ev *chain.Event, e Emergency) (sequence uint64, review string, err error) {
	c.fill(ev)
	salt(ev)
	res, err := invoke(ctx, c.Reader, once, (*services).DeclareEmergency, &exonodev1.DeclareEmergencyRequest{
		Event: api.EventToProto(ev), Reason: e.Reason, ReviewSeconds: int64(e.Review / time.Second),
	})
	if seq := res.GetSequence(); seq != 0 {
		ev.Causes = append(slices.Clip(ev.Causes), seq) // the newest entry that exists
	}
	return res.GetSequence(), res.GetReviewId(), err
}

// Review is an open review of an emergency operation.
type Review struct {
	ID string `json:"id"`
	// Sequence is that of the entry that opened the review. Principal declared the emergency.
	Sequence  uint64 `json:"sequence"`
	Principal string `json:"principal"`
	// Operation is the kind of the event that didn't wait.
	Operation string    `json:"operation"`
	Deadline  time.Time `json:"deadline"`
	Overdue   bool      `json:"overdue"`
}

// Reviews returns the open reviews, oldest first. It lists only those that the caller is allowed to
// see.
func (r Reader) Reviews(ctx context.Context) ([]Review, error) {
	res, err := invoke(ctx, r, repeatable, (*services).ListReviews, &exonodev1.ListReviewsRequest{Consistency: r.consistency()})
	return listOf(res.GetReviews(), err, func(p *exonodev1.Review) Review {
		return Review{
			ID: p.GetReviewId(), Sequence: p.GetSequence(), Principal: p.GetPrincipal(), Operation: p.GetOperation(),
			Deadline: unix(p.GetDeadlineUnixNano()), Overdue: p.GetOverdue(),
		}
	})
}

// CloseReview records the verdict on an emergency operation, and returns the sequence of the entry.
func (c *Client) CloseReview(ctx context.Context, id, verdict, reason string) (uint64, error) {
	return sequenceOf(invoke(ctx, c.Reader, once, (*services).CloseReview, &exonodev1.CloseReviewRequest{ReviewId: id, Verdict: verdict, Reason: reason}))
}
