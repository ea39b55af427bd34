package server

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/server/describe"
)

// This file follows a request or a call through the chain. It reads without a guard, so callers must ask visibility
// before they show what it finds.

// requestHistory is how far an event has come: through its gate, its request and its approvers.
type requestHistory struct {
	// last is the entry that holds the event's ID: the event itself, its denial, its request, or the end of that.
	// It is nil if the ID is unused.
	last *chain.Entry
	// first is the entry with the gate's first verdict. Only historyOfCall sets it.
	first *chain.Entry
	// request is 0 if the event needed no approval.
	request   uint64
	decisions []decision
}

// decision is an approval or a rejection.
type decision struct {
	sequence          uint64
	time              int64
	principal, reason string
	approved          bool
}

func (c *requestHistory) deciders() (names []string) {
	for _, d := range c.decisions {
		names = append(names, d.principal)
	}
	return names
}

// entryAt returns an entry, whether or not the caller may see it.
func (g *guarded) entryAt(ctx context.Context, seq uint64) (*chain.Entry, error) {
	record, err := g.Node.Record(ctx, seq)
	if err != nil {
		return nil, err
	}
	e, err := record.Decode()
	return &e, err
}

// entryWith returns the entry that holds an ID, or nil.
func (g *guarded) entryWith(ctx context.Context, key chain.Key) (*chain.Entry, error) {
	found, err := g.Node.Lookup(ctx, key)
	if api.CodeOf(err) == api.NotFound {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return g.entryAt(ctx, found.Sequence)
}

// apiKey returns the key of an act that the API writes for a caller.
func apiKey(id string) chain.Key {
	return chain.Key{Workspace: catalog.SystemWorkspace, Source: "exonode:api", ID: id}
}

func (g *guarded) historyOf(ctx context.Context, key chain.Key) (c requestHistory, err error) {
	if c.last, err = g.entryWith(ctx, key); c.last == nil || err != nil {
		return c, err
	}
	h := &c.last.Header
	row, end := gates.ActOf(h.Workspace, h.Kind), h.Sequence
	switch {
	case row.Kind == catalog.KindGovernanceEscalate:
		c.request, end = h.Sequence, g.View().Head().Size
	case row.Ends() && h.Key() != key: // a veto can be the event of a request too
		c.request, err = row.Target(c.last.Envelope.Payload)
	default:
		c.request = gates.BasisOf(h.Verdict).Request
	}
	if c.request == 0 || err != nil {
		return c, err
	}
	approvals := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindGovernanceApprove, Subject: strconv.FormatUint(c.request, 10)}
	for record, err := range g.Node.Scan(ctx, approvals, c.request, end, false) {
		if err != nil {
			return c, err
		}
		e, err := record.Decode()
		if err != nil {
			return c, err
		}
		c.decisions = append(c.decisions, decisionIn(&e))
	}
	if row.Kind == catalog.KindGovernanceReject {
		c.decisions = append(c.decisions, decisionIn(c.last))
	}
	return c, nil
}

func decisionIn(e *chain.Entry) decision {
	var given struct{ Reason string }
	_ = json.Unmarshal(e.Envelope.Payload, &given) // acts are valid, and never redacted
	h := &e.Header
	return decision{h.Sequence, h.Time, h.Principal, given.Reason, h.Kind == catalog.KindGovernanceApprove}
}

// requestOutcome is what has come of an event or a call. docs/API.md lists the states.
type requestOutcome struct {
	state, text string
	// by is the entry that says so.
	by *chain.Header
}

// endings has the states of requests that ended without their event, by the kind of the entry that ended them.
var endings = map[string]requestOutcome{
	catalog.KindGovernanceEscalate: {state: "waiting", text: "waits for approval"},
	catalog.KindGovernanceDeny:     {state: "denied", text: "was denied by policy"},
	catalog.KindGovernanceReject:   {state: "rejected", text: "was rejected"},
	catalog.KindGovernanceVeto:     {state: "vetoed", text: "was vetoed"},
	catalog.KindGovernanceWithdraw: {state: "withdrawn", text: "was withdrawn"},
	catalog.KindGovernanceExpire:   {state: "expired", text: "was not approved in time"},
}

// outcomeOf returns what has come of the event with a key. The ID must be in use.
func (g *guarded) outcomeOf(ctx context.Context, key chain.Key, c *requestHistory) (requestOutcome, error) {
	h := &c.last.Header
	switch {
	case h.Key() != key:
		o := endings[h.Kind]
		o.by = h
		return o, nil
	case !gates.IsPermit(h.Workspace, h.Kind):
		return requestOutcome{"recorded", "was recorded", h}, nil
	}
	// Read the view first. If a report closes the permit meanwhile, the search below finds that report.
	view := g.View()
	open := view.Head().Size <= h.Sequence // the store is slightly ahead of the view
	valid := open
	if p := view.Gates().Permit(h.Sequence); p != nil {
		open, valid = true, g.Now().UnixNano() < p.Expires
	}
	if !open {
		if o, err := g.reportOf(ctx, h); o.by != nil || err != nil {
			return o, err
		}
	}
	_, linked := describe.Linked(&chain.Event{Workspace: h.Workspace, Kind: h.Kind, Causes: h.Causes, Payload: c.last.Envelope.Payload})
	if linked && c.request != 0 { // only these permits wait for their caller
		start, err := g.entryWith(ctx, apiKey(fmt.Sprint("start/", h.Sequence)))
		switch {
		case err != nil:
			return requestOutcome{}, err
		case start == nil && valid:
			return requestOutcome{"approved", "has not started: it waits for the caller to ask again", h}, nil
		case start == nil:
			return requestOutcome{"expired", "was not run: the permit ended before the caller used it", h}, nil
		}
		h = &start.Header
	}
	switch {
	case !valid:
		return requestOutcome{"unreported", "may have run: the permit has ended, and no outcome was reported", h}, nil
	case !linked:
		return requestOutcome{"permitted", "may run, and has not reported an outcome yet", h}, nil
	}
	return requestOutcome{"started", "has started, and has not reported an outcome yet", h}, nil
}

// reportOf returns the reported outcome of a permit. Its field by is nil if there is none.
func (g *guarded) reportOf(ctx context.Context, permit *chain.Header) (requestOutcome, error) {
	workspace, kind, source, _ := gates.ParsePermitSubject(permit.Subject)
	reports := func(e *chain.Entry) bool {
		return e != nil && gates.BasisOf(e.Header.Verdict).Permit == permit.Sequence
	}
	_, id, _ := strings.Cut(permit.ID, "/"+permit.Principal+"/")
	e, err := g.entryWith(ctx, chain.Key{Workspace: workspace, Source: source, ID: cmp.Or(id, permit.ID)})
	if err != nil {
		return requestOutcome{}, err
	} else if reports(e) {
		return g.reported(e), nil
	}
	if e, err = g.entryWith(ctx, apiKey(fmt.Sprint("forgo/", permit.Sequence))); err != nil {
		return requestOutcome{}, err
	} else if e != nil {
		return requestOutcome{string(api.NotRun), "was not run: the caller gave the permit back", &e.Header}, nil
	}
	// Callers of Authorize may report under another ID.
	f := chain.Filter{Workspace: workspace, Kind: kind, Source: source, Principal: permit.Principal, Cause: permit.Sequence, HasCause: true}
	for record, err := range g.Node.Scan(ctx, f, permit.Sequence, g.View().Head().Size, false) {
		if err != nil {
			return requestOutcome{}, err
		}
		if e, err := record.Decode(); err != nil {
			return requestOutcome{}, err
		} else if reports(&e) {
			return g.reported(&e), nil
		}
	}
	return requestOutcome{}, nil
}

// reported reads the outcome in the event that reports an operation.
func (g *guarded) reported(e *chain.Entry) requestOutcome {
	h := &e.Header
	if e.Envelope == nil && g.expired(&e.Record) {
		return requestOutcome{"reported", "was reported, but the report has expired", h}
	} else if e.Envelope == nil {
		return requestOutcome{"reported", "was reported, but the report was redacted", h}
	}
	members, _ := catalog.ReadObject(e.Envelope.Payload) // other payloads name no outcome
	told, _ := catalog.ReadString(members[api.CallOutcome])
	status, err := strconv.Atoi(string(members["exit_code"]))
	exited := err == nil
	switch o := api.Outcome(told); {
	case o == api.Undetermined:
		return requestOutcome{told, "may have run: the caller doesn't know the outcome", h}
	case o == api.Succeeded, o == "" && exited && status == 0:
		return requestOutcome{string(api.Succeeded), "succeeded", h}
	case o == "" && exited && members["problem"] != nil: // exonode exec couldn't start the command
		return requestOutcome{string(api.NotRun), "was not run: the command could not be started", h}
	case exited && status != 0:
		return requestOutcome{string(api.Failed), fmt.Sprint("failed with exit status ", status), h}
	case o == api.Failed:
		return requestOutcome{told, "failed", h}
	}
	return requestOutcome{"reported", "was reported", h}
}

// callOf returns the entry with the arguments of a permit that a principal requested. It returns nil if the permit
// names none, or one that isn't its own.
func (g *guarded) callOf(ctx context.Context, permit *chain.Event, principal string) (*chain.Record, error) {
	seq, ok := describe.Linked(permit)
	if !ok {
		return nil, nil
	}
	record, err := g.Node.Record(ctx, seq)
	if err != nil {
		return nil, err
	}
	if h, err := chain.DecodeHeader(record.Header); err != nil || !describe.Belongs(&h, permit, principal) {
		return nil, err
	}
	return &record, nil
}
