package calls

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strconv"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
)

// Reader is a node's copy of the chain, with all of its entries. Its methods are safe for concurrent use.
type Reader interface {
	// EntryWith returns the entry that holds an ID, or nil.
	EntryWith(ctx context.Context, key chain.Key) (*chain.Entry, error)
	Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error]
	// View may be slightly behind the entries.
	View() *fsm.View
	Now() time.Time
}

// History is how far an event has come: through its gate, its request and its approvers.
type History struct {
	// Last is the entry that holds the event's ID: the event itself, its denial, its request, or the end of that.
	// It is nil if the ID is unused.
	Last *chain.Entry
	// Request is 0 if the event needed no approval.
	Request   uint64
	Decisions []Decision
}

// Decision is an approval or a rejection.
type Decision struct {
	Sequence          uint64
	Time              int64
	Principal, Reason string
	Approved          bool
}

// Deciders returns the principals who have approved, rejected or vetoed the request.
func (c *History) Deciders() (names []string) {
	for _, d := range c.Decisions {
		names = append(names, d.Principal)
	}
	if c.Request != 0 && c.Last.Header.Kind == catalog.KindGovernanceVeto {
		names = append(names, c.Last.Header.Principal)
	}
	return names
}

// HistoryOf returns the history of the event with a key.
func HistoryOf(ctx context.Context, r Reader, key chain.Key) (c History, err error) {
	if c.Last, err = r.EntryWith(ctx, key); c.Last == nil || err != nil {
		return c, err
	}
	h := &c.Last.Header
	act := gates.ActOf(h.Workspace, h.Kind)
	end := h.Sequence
	switch {
	case act.Kind == catalog.KindGovernanceEscalate:
		c.Request = h.Sequence
		end = r.View().Head().Size
	case act.Ends() && h.Key() != key: // a veto can be the event of a request too
		c.Request, err = act.Target(c.Last.Envelope.Payload)
	default:
		c.Request = gates.BasisOf(h.Verdict).Request
	}
	if c.Request == 0 || err != nil {
		return c, err
	}
	approvals := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindGovernanceApprove, Subject: strconv.FormatUint(c.Request, 10)}
	for record, err := range r.Scan(ctx, approvals, c.Request, end, false) {
		if err != nil {
			return c, err
		}
		e, err := record.Decode()
		if err != nil {
			return c, err
		}
		c.Decisions = append(c.Decisions, decisionIn(&e))
	}
	if act.Kind == catalog.KindGovernanceReject {
		c.Decisions = append(c.Decisions, decisionIn(c.Last))
	}
	return c, nil
}

func decisionIn(e *chain.Entry) Decision {
	var given struct{ Reason string }
	_ = json.Unmarshal(e.Envelope.Payload, &given) // acts are valid, and never redacted
	h := &e.Header
	return Decision{
		Sequence:  h.Sequence,
		Time:      h.Time,
		Principal: h.Principal,
		Reason:    given.Reason,
		Approved:  h.Kind == catalog.KindGovernanceApprove,
	}
}

// Outcome is what has come of an event or a call. docs/API.md lists the states.
type Outcome struct {
	State, Text string
	// By is the entry that says so.
	By *chain.Header
}

// endings has the states of requests that ended without their event, by the kind of the entry that ended them.
var endings = map[string]Outcome{
	catalog.KindGovernanceEscalate: {State: "waiting", Text: "waits for approval"},
	catalog.KindGovernanceDeny:     {State: "denied", Text: "was denied by policy"},
	catalog.KindGovernanceReject:   {State: "rejected", Text: "was rejected"},
	catalog.KindGovernanceVeto:     {State: "vetoed", Text: "was vetoed"},
	catalog.KindGovernanceWithdraw: {State: "withdrawn", Text: "was withdrawn"},
	catalog.KindGovernanceExpire:   {State: "expired", Text: "was not approved in time"},
}

// Valid reports whether a permit is open, and has not expired.
func Valid(view *fsm.View, permit uint64, now time.Time) bool {
	p := view.Gates().Permit(permit)
	return p != nil && now.UnixNano() < p.Expires
}

// Start returns the entry that gave a call's permit to an attempt, or nil if no attempt has it. A permit that needed no
// approval belongs to the attempt that asked for it. Any other belongs to the first one that takes it, since the one
// that asked may be gone. entryWith is as in Reader.
func Start(ctx context.Context, entryWith func(context.Context, chain.Key) (*chain.Entry, error), permit *chain.Entry) (*chain.Entry, error) {
	if gates.BasisOf(permit.Header.Verdict).Request == 0 {
		return permit, nil
	}
	return entryWith(ctx, StartKey(permit.Header.Sequence))
}

// OutcomeOf returns what has come of the event with a key. The ID must be in use.
func OutcomeOf(ctx context.Context, r Reader, key chain.Key, c *History) (Outcome, error) {
	h := &c.Last.Header
	switch {
	case h.Key() != key:
		o := endings[h.Kind]
		o.By = h
		return o, nil
	case !gates.IsPermit(h.Workspace, h.Kind):
		return Outcome{"recorded", "was recorded", h}, nil
	}
	// Read the view first. If a report closes the permit meanwhile, the search below finds that report.
	view := r.View()
	ahead := view.Head().Size <= h.Sequence // the store is slightly ahead of the view
	valid := ahead || Valid(view, h.Sequence, r.Now())
	if !ahead && view.Gates().Permit(h.Sequence) == nil {
		if o, err := reportOf(ctx, r, h); o.By != nil || err != nil {
			return o, err
		}
	}
	_, linked := Linked(&chain.Event{Workspace: h.Workspace, Kind: h.Kind, Causes: h.Causes, Payload: c.Last.Envelope.Payload})
	if linked {
		start, err := Start(ctx, r.EntryWith, c.Last)
		switch {
		case err != nil:
			return Outcome{}, err
		case start == nil && valid:
			return Outcome{"approved", "has not started: it waits for the caller to ask again", h}, nil
		case start == nil:
			return Outcome{"expired", "was not run: the permit ended before the caller used it", h}, nil
		}
		h = &start.Header
	}
	switch {
	case !valid:
		return Outcome{"unreported", "may have run: the permit has ended, and no outcome was reported", h}, nil
	case !linked:
		return Outcome{"permitted", "may run, and has not reported an outcome yet", h}, nil
	}
	return Outcome{"started", "has started, and has not reported an outcome yet", h}, nil
}

// reportOf returns the reported outcome of a permit. Its field By is nil if there is none.
func reportOf(ctx context.Context, r Reader, permit *chain.Header) (Outcome, error) {
	operation := about.Permitted(permit.Subject)
	reports := func(e *chain.Entry) bool {
		return e != nil && gates.BasisOf(e.Header.Verdict).Permit == permit.Sequence
	}
	e, err := r.EntryWith(ctx, outcomeKeyOfPermit(permit))
	if err != nil {
		return Outcome{}, err
	}
	if reports(e) {
		return reported(r, e), nil
	}
	if e, err = r.EntryWith(ctx, ForgoKey(permit.Sequence)); err != nil {
		return Outcome{}, err
	}
	if e != nil {
		return Outcome{string(api.NotRun), "was not run: the caller gave the permit back", &e.Header}, nil
	}
	// Callers of Authorize may report under another ID.
	f := chain.Filter{Workspace: operation.Workspace, Kind: operation.Kind, Source: operation.Source, Principal: permit.Principal, Cause: permit.Sequence, HasCause: true}
	for record, err := range r.Scan(ctx, f, permit.Sequence, r.View().Head().Size, false) {
		if err != nil {
			return Outcome{}, err
		}
		e, err := record.Decode()
		if err != nil {
			return Outcome{}, err
		}
		if reports(&e) {
			return reported(r, &e), nil
		}
	}
	return Outcome{}, nil
}

// reported reads the outcome in the event that reports an operation.
func reported(r Reader, e *chain.Entry) Outcome {
	h := &e.Header
	if e.Envelope == nil {
		if _, lost := r.View().Losses().Of(h.Sequence, false); lost {
			return Outcome{"reported", "was reported, but the report's payload is gone", h}
		}
		if r.View().Expiry().CoversRecord(&e.Record) {
			return Outcome{"reported", "was reported, but the report has expired", h}
		}
		return Outcome{"reported", "was reported, but the report was erased", h}
	}
	members, _ := catalog.ReadObject(e.Envelope.Payload) // other payloads name no outcome
	told, _ := catalog.ReadString(members[api.CallOutcome])
	status, err := strconv.Atoi(string(members["exit_code"]))
	exited := err == nil
	switch o := api.Outcome(told); {
	case o == api.Undetermined:
		return Outcome{told, "may have run: the caller doesn't know the outcome", h}
	case o == api.Succeeded, o == "" && exited && status == 0:
		return Outcome{string(api.Succeeded), "succeeded", h}
	case o == "" && exited && members["problem"] != nil: // exonode exec couldn't start the command
		return Outcome{string(api.NotRun), "was not run: the command could not be started", h}
	case exited && status != 0:
		return Outcome{string(api.Failed), fmt.Sprint("failed with exit status ", status), h}
	case o == api.Failed:
		return Outcome{told, "failed", h}
	}
	return Outcome{"reported", "was reported", h}
}
