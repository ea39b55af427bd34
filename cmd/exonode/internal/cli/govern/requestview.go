package govern

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/node/server/describe"
)

// requestView is a request together with its event.
type requestView struct {
	client.Request
	Event *eventView `json:"event,omitempty"`
	// Held explains why the gate required approval.
	Held string `json:"held,omitempty"`
	// why is the form of Held that is printed.
	why string
	// Findings are the items of the protect list that applied, by the node's word.
	Findings []string `json:"findings,omitempty"`
	// Conditions and Rejection are as in the node's description.
	Conditions []string `json:"conditions,omitempty"`
	Rejection  string   `json:"rejection,omitempty"`
	// Call has the arguments, if the event is the permit of a guarded call.
	Call *callView `json:"call,omitempty"`
	// Ending, Decisions and Outcome are set once the request has ended.
	Ending    string                   `json:"ending,omitempty"`
	Decisions []client.RequestDecision `json:"decisions,omitempty"`
	Outcome   *client.RequestOutcome   `json:"outcome,omitempty"`
	// Amends is what an amendment changes; nil if the request is for something else, or the
	// policies can't be compared.
	Amends *amendsView `json:"amends,omitempty"`
	// Refers is what the event names only by a number or an ID; nil if there is nothing.
	Refers *refersView `json:"refers_to,omitempty"`
	// Includes are the pending requests for roles that are decided with this one.
	Includes []*requestView `json:"includes,omitempty"`
	// Erasure is the node's survey of the entries that a pending erasure covers. Unsurveyed explains why it is missing.
	Erasure    *api.Erasure `json:"erasure,omitempty"`
	Unsurveyed string       `json:"erasure_unseen,omitempty"`
	// DeletionPreview says what another pending act would delete.
	cli.DeletionPreview
	// Retention says how long the policy would keep the target of a redaction.
	Retention *api.EntryRetention `json:"retention,omitempty"`
	// Unseen explains why Event is missing.
	Unseen string `json:"unseen,omitempty"`
	unseen *api.Error
	// deciders may give the missing approvals. It is only set if any of them will do.
	deciders []string
	// whole is the request that includes this one, if the command line names only that. decided has the results for its parts.
	whole   *requestView
	decided []*decision
}

// hide records why the event is missing.
func (v *requestView) hide(code api.Code, why string) *requestView {
	v.Unseen = "the event " + why
	v.unseen = &api.Error{Code: code, Message: fmt.Sprintf("request %d was not approved: %s", v.Sequence, v.Unseen)}
	return v
}

// callView is the entry with a call's arguments.
type callView struct {
	Sequence  uint64 `json:"sequence"`
	Session   string `json:"session,omitempty"`
	Arguments string `json:"arguments,omitempty"`
	Redacted  bool   `json:"redacted,omitempty"`
	Lost      uint64 `json:"lost,omitempty"`
}

// checkCall adds a call's entry to v, if the signed event names it. The signature also covers the hash of the request's
// entry, which covers the call's if that comes directly before it.
func (v *requestView) checkCall(call, request *client.Entry, p *fsm.Proposal) error {
	h := &call.Header
	of := &request.Header
	if !describe.Belongs(h, &p.Event, p.Principal) || h.ChainID != of.ChainID || h.Sequence+1 == of.Sequence && of.Previous != call.Hash {
		return cli.Failf(cli.CodeNotVerified, "check that node with `exonode verify`", "entry %d is not the call that request %d names", h.Sequence, of.Sequence)
	}
	v.Hash = request.Hash
	v.Call = &callView{Sequence: h.Sequence, Session: describe.Session(h), Lost: call.Lost}
	v.Call.Redacted = call.Envelope == nil && call.Lost == 0
	if call.Envelope == nil && call.Lost != 0 {
		v.unseen = &api.Error{Code: api.Precondition, Message: fmt.Sprintf("request %d was not approved: the call's arguments are lost", v.Sequence)}
	} else if v.Call.Redacted {
		v.unseen = &api.Error{Code: api.Precondition, Message: fmt.Sprintf("request %d was not approved: the call's arguments were redacted", v.Sequence)}
	} else {
		v.Call.Arguments = string(call.Envelope.Payload)
	}
	return nil
}

// eventView has the fields of the event's digest that the request lacks, except the salt.
type eventView struct {
	ContentType string `json:"content_type"`
	Data        string `json:"data"`
	// Binary repeats Data if that isn't UTF-8, which a JSON string can't hold.
	Binary     []byte         `json:"data_base64,omitempty"`
	DataSchema string         `json:"data_schema,omitempty"`
	Causes     []uint64       `json:"causes,omitempty"`
	Effect     string         `json:"declared_effect,omitempty"`
	Priority   uint64         `json:"priority,omitempty"`
	Time       time.Time      `json:"time,omitzero"`
	Extensions map[string]any `json:"extensions,omitempty"`
	KeyID      string         `json:"client_key_id,omitempty"`
	Chain      string         `json:"chain"`
	Epoch      uint64         `json:"epoch"`
}

func newEventView(id chain.ID, epoch uint64, e *chain.Event) *eventView {
	v := &eventView{
		ContentType: e.ContentType, Data: string(e.Payload), DataSchema: e.DataSchema, Causes: e.Causes, Priority: e.Priority,
		Extensions: make(map[string]any), KeyID: e.ClientKeyID, Chain: id.String(), Epoch: epoch,
	}
	if !utf8.Valid(e.Payload) {
		v.Binary = e.Payload
	}
	if e.DeclaredEffect != nil {
		v.Effect = api.FormatEffect(*e.DeclaredEffect)
	}
	if e.ClientTime != 0 {
		v.Time = time.Unix(0, e.ClientTime).UTC()
	}
	for _, x := range e.Extensions {
		v.Extensions[x.Name] = x.Value
	}
	return v
}

// waitingRequest returns a request with its event, whose digest is the one that an
// approver signs.
func waitingRequest(ctx context.Context, c *client.Client, seq uint64) (*requestView, error) {
	r, err := c.Request(ctx, seq)
	if err != nil {
		return nil, err
	}
	v := &requestView{Request: r}
	e, call, err := c.RequestedCall(ctx, seq)
	if api.CodeOf(err) == api.Unauthorized {
		return v.hide(api.Unauthorized, describe.NotVisible), nil
	}
	if err != nil {
		return nil, err
	}
	p, err := fsm.Requested(&e.Record)
	if errors.Is(err, fsm.ErrRedacted) {
		switch {
		case e.Lost != 0:
			return v.hide(api.Precondition, "is lost"), nil
		case e.Expired:
			return v.hide(api.Precondition, "has expired"), nil
		}
		return v.hide(api.Precondition, "was redacted"), nil
	}
	if err != nil {
		return nil, err
	}
	digest, err := chain.EventDigest(e.Header.ChainID, e.Header.Epoch, &p.Event)
	if err != nil {
		return nil, fmt.Errorf("request %d: %w", seq, err)
	}
	if digest.String() != r.Digest || p.Workspace != r.Workspace || p.Source != r.Source || p.ID != r.ID || p.Kind != r.Kind || p.Subject != r.Subject || p.Principal != r.Actor {
		return nil, cli.Failf(cli.CodeNotVerified, "check that node with `exonode verify`", "request %d does not match the event in its entry", seq)
	}
	v.Event = newEventView(e.Header.ChainID, e.Header.Epoch, &p.Event)
	if call != nil {
		if err := v.checkCall(call, &e, &p); err != nil {
			return nil, err
		}
	}
	if h := e.Header.Verdict; h != nil && (slices.Contains(h.Reasons, gates.ReasonProtected) || slices.Contains(h.Reasons, gates.ReasonFactUnknown)) {
		d, _ := c.DescribeRequest(ctx, seq) // without findings, the verdict's own reasons remain
		v.Findings = d.Findings
		v.Conditions = d.Conditions
	}
	if r.State == "open" && len(r.Teams) == 0 && len(r.MissingBranches) == 0 {
		d, _ := c.DescribeRequest(ctx, seq) // without names, the roles remain
		v.deciders = d.Deciders
	}
	v.Held = describe.HeldWith(p.Workspace, p.Kind, e.Header.Verdict, v.Findings)
	v.why = describe.Why(p.Workspace, p.Kind, e.Header.Verdict, v.Findings)
	if amendment, ok := describe.Amendment(p.Workspace, p.Kind, p.Payload); ok {
		v.Amends = amends(ctx, c, &amendment)
	}
	if p.Workspace == catalog.SystemWorkspace {
		v.Refers = refers(ctx, c, seq, p.Kind, p.Payload)
		v.addRetention(ctx, c)
	}
	return v, v.addIncluded(ctx, c)
}

// endedRequest returns a request that has ended, or nil if the caller may not see its event. Nobody signs it any more, so
// the node's word is enough.
func endedRequest(ctx context.Context, c *client.Client, seq uint64) *requestView {
	d, err := c.DescribeRequest(ctx, seq)
	if err != nil || d.Outcome == nil {
		return nil
	}
	v := &requestView{Request: d.Request, Held: d.Held, why: d.Why, Findings: d.Findings, Ending: d.Ending, Decisions: d.Decisions, Outcome: d.Outcome, Unseen: d.Unseen}
	v.State = "ended"
	v.Conditions = d.Conditions
	v.Rejection = d.Rejection
	if d.Event != nil {
		v.Event = newEventView(chain.ID{}, 0, d.Event)
		v.Event.Chain = ""
	}
	if d.Call != nil {
		v.Call = &callView{d.Call.Sequence, d.Call.Session, string(d.Call.Arguments), d.Call.Redacted && d.Call.Lost == 0, d.Call.Lost}
	}
	return v
}

// amendsView compares an amendment with the policy in force.
type amendsView struct {
	// Revision is the policy in force; From is the one that the amendment was made from.
	Revision uint64                  `json:"revision"`
	From     uint64                  `json:"from_revision"`
	Changes  []policyfile.Difference `json:"changes"`
	Reason   string                  `json:"reason,omitempty"`
}

// amends compares an amendment with the policy in force. It returns nil if that can't be done.
func amends(ctx context.Context, c *client.Client, p *catalog.GovernanceAmend) *amendsView {
	next, err := gates.DecodePolicy([]byte(p.Policy))
	if err != nil {
		return nil
	}
	now, policy, err := cli.PolicyAt(ctx, c, nil)
	if err != nil {
		return nil
	}
	changes := append(policyfile.Compare(policy, &next), splitCounts(ctx, c, &next)...)
	return &amendsView{now.Revision, uint64(p.FromRevision), changes, p.Reason}
}

// namedSubject returns the request's subject, with the name and address if it is a node.
func (v *requestView) namedSubject() string {
	if v.Event == nil {
		return v.Subject
	}
	return describe.Subject(v.Workspace, v.Kind, v.Subject, []byte(v.Event.Data))
}

// named returns a request for display, if the caller may read its event. If its subject is a node, the subject has the
// node's name and address. If the summary of a call is shortened, it gets the whole command.
func named(ctx context.Context, c *client.Client, r client.Request) *client.Request {
	shortened := gates.IsPermit(r.Workspace, r.Kind) && utf8.RuneCountInString(r.Summary) > wording.MaxSummary
	if shortened || describe.AboutNode(r.Workspace, r.Kind) {
		if v, err := waitingRequest(ctx, c, r.Sequence); err == nil {
			r.Subject = v.namedSubject()
			if v.Call != nil {
				if command, _, _ := describe.Arguments([]byte(v.Call.Arguments)); !strings.HasSuffix(r.Summary, command) {
					r.Summary = command
				}
			}
		}
	}
	return &r
}

// operationOf returns what a request is about. For a permit, that is the operation to allow.
func operationOf(r *client.Request) (workspace, kind, subject string) {
	return describe.Operation(r.Workspace, r.Kind, r.Subject)
}

// operationText returns the kind and subject of a request's operation, with sep between them.
func operationText(r *client.Request, sep string) string {
	_, kind, subject := operationOf(r)
	return cli.Visible(strings.TrimSuffix(kind+sep+subject, sep))
}

// subjectOf returns the subject of a request. For a permit, that is the operation to allow.
func subjectOf(r *client.Request) string {
	if gates.IsPermit(r.Workspace, r.Kind) {
		return operationText(r, ", ")
	}
	return cli.Visible(r.Subject)
}
