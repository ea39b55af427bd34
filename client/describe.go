package client

import (
	"context"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// Description is a node's account of a request. The wording may change.
type Description struct {
	// Request has only the fields that name the request, its event and its requester if it has ended.
	Request Request
	// Event is nil if the caller may not see it, or it was redacted. Unseen then says why.
	Event  *chain.Event
	Unseen string
	// Call is set if the event is the permit of a guarded call.
	Call *CallArguments
	// Held says why the gate required approval. Findings are the items of the protect list that applied.
	Held     string
	Findings []string
	// Conditions are those that Findings leave out, because their items have a description or because they are long.
	Conditions []string
	// Rejection says how long a rejected call is refused, and how to end that earlier.
	Rejection string
	// Why is like Held, but if an override is the only reason, it says that the policy requires approval.
	Why string
	// Target describes what the event names only by a number or an ID, such as the entry that a redaction deletes.
	Target []Detail
	// Deciders may still approve the request. It is empty if the caller may not see who has which role.
	Deciders []string
	// AwaitsCaller reports that the caller can give a missing approval, and MayReject that it can reject the request.
	AwaitsCaller, MayReject bool
	// Ending says how the request ended, and is "" while it is pending. Decisions and Outcome are then set too,
	// if the caller may see the request's entry.
	Ending    string
	Decisions []RequestDecision
	Outcome   *RequestOutcome
}

// Detail is one line of a description.
type Detail struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// CallArguments is the entry that says what a guarded call would do.
type CallArguments struct {
	Sequence uint64
	Session  string
	// Arguments is a JSON object, unless Redacted is set.
	Arguments []byte
	Redacted  bool
	// Lost is the entry that records the loss of the arguments, or 0. Then Redacted is set too.
	Lost uint64
}

// RequestDecision is an approval or a rejection of a request that has ended.
type RequestDecision struct {
	Sequence  uint64    `json:"sequence"`
	Time      time.Time `json:"time"`
	Principal string    `json:"principal"`
	Approved  bool      `json:"approved"`
	Reason    string    `json:"reason,omitempty"`
}

// RequestOutcome is what has come of a request.
type RequestOutcome struct {
	// State is a word such as "started" or "failed", which docs/API.md lists. Text says the same for people.
	State string `json:"state"`
	Text  string `json:"text"`
	// Sequence and Time are those of the entry that says so.
	Sequence uint64    `json:"sequence"`
	Time     time.Time `json:"time"`
}

// DescribeRequest returns a node's account of a request, also after it has ended. It verifies nothing: before you
// sign, use [Reader.RequestedCall].
func (r Reader) DescribeRequest(ctx context.Context, sequence uint64) (Description, error) {
	res, err := invoke(ctx, r, repeatable, (*services).DescribeRequest, &exonodev1.DescribeRequestRequest{Sequence: sequence, Consistency: r.consistency()})
	if err != nil {
		return Description{}, err
	}
	d := Description{
		Request:  requestFrom(res.GetRequest()),
		Unseen:   res.GetUnseen(),
		Held:     res.GetHeld(),
		Why:      res.GetWhy(),
		Findings: res.GetFindings(), Conditions: res.GetConditions(), Rejection: res.GetRejection(),
		Deciders: res.GetDeciders(),
		Ending:   res.GetEnding(),

		AwaitsCaller: res.GetRequest().GetAwaitsCaller(),
		MayReject:    res.GetMayReject(),
	}
	if res.GetEvent() != nil {
		d.Event = new(chain.Event)
		err = api.FillEvent(d.Event, res.GetEvent())
	}
	if c := res.GetCall(); c != nil {
		d.Call = &CallArguments{
			Sequence:  c.GetSequence(),
			Session:   c.GetSession(),
			Arguments: c.GetArguments(),
			Redacted:  c.GetRedacted(),
			Lost:      c.GetLost(),
		}
	}
	for _, x := range res.GetTarget() {
		d.Target = append(d.Target, Detail{x.GetName(), x.GetValue()})
	}
	for _, x := range res.GetDecisions() {
		d.Decisions = append(d.Decisions, RequestDecision{x.GetSequence(), unix(x.GetTimeUnixNano()), x.GetPrincipal(), x.GetApproved(), x.GetReason()})
	}
	if o := res.GetOutcome(); o != nil {
		d.Outcome = &RequestOutcome{o.GetState(), o.GetText(), o.GetSequence(), unix(o.GetTimeUnixNano())}
	}
	return d, err
}
