package acts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/facts"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// earlier is a call that the chain has decided, or that waits.
type earlier struct {
	// key and slot are those of its permit, and last is the slot's entry.
	key  chain.Key
	slot chain.Slot
	last chain.Entry
	// call is the entry with its arguments. It is zero for a permit without one.
	call chain.Entry
}

// load reads the call with a permit's key.
func (a *Acts) load(ctx context.Context, key chain.Key) (e earlier, err error) {
	if e.slot, _, err = a.chain.Slot(key); err != nil {
		return e, err
	}
	if e.last, err = a.applied(ctx, e.slot.Sequence); err != nil {
		return e, err
	}
	e.key = key
	first := e.last
	if act := gates.ActOf(first.Header.Workspace, first.Header.Kind); act.Ends() && first.Envelope != nil {
		request, err := act.Target(first.Envelope.Payload)
		if err != nil {
			return e, err
		}
		if first, err = a.entry(ctx, request); err != nil {
			return e, err
		}
	}
	e.call, err = a.callOf(ctx, &first.Header)
	return e, err
}

// callOf returns the entry with the arguments for a permit, request or denial, or a zero entry.
func (a *Acts) callOf(ctx context.Context, h *chain.Header) (chain.Entry, error) {
	for _, seq := range h.Causes {
		if e, err := a.entry(ctx, seq); err != nil || gates.IsCall(e.Header.Workspace, e.Header.Kind) {
			return e, err
		}
	}
	return chain.Entry{}, nil
}

// attempt returns the attempt that recorded the call's arguments.
func (e *earlier) attempt() string { return calls.Attempt(e.call.Header.Extensions) }

// same reports whether an earlier call asked for the same as this one.
func (c *asking) same(e *earlier) bool {
	h := &e.call.Header
	return h.Workspace == c.Workspace && h.Source == c.Source && h.Subject == gates.CallSubject(c.Kind, c.Subject) &&
		e.call.Envelope != nil && c.arguments.sameArguments(e.call.Envelope.Payload)
}

// resume answers a call from an earlier one with its ID.
func (c *asking) resume(ctx context.Context, key chain.Key) (p api.CallPermit, err error) {
	if _, err := c.current(ctx); err != nil {
		return p, err
	}
	e, err := c.load(ctx, key)
	switch {
	case err != nil:
		return p, err
	case e.attempt() == "":
		return p, errorAt(e.slot.Sequence, api.Conflict, "this id is already used by a permit for a different operation", "use a new id")
	case !c.same(&e):
		return p, otherCall(&e.call)
	}
	return c.answerFrom(ctx, &e)
}

// recentRequests is how many of a principal's latest requests are searched for a rejection of the same call.
const recentRequests = 2 * gates.MaxOpenEach

// findEarlier answers a call without an ID from the approval, request or rejection of an equal one.
func (c *asking) findEarlier(ctx context.Context) (p api.CallPermit, err error) {
	view, err := c.current(ctx)
	if err != nil {
		return p, err
	}
	var keys []chain.Key
	for _, o := range view.Gates().Permits() {
		if o.Principal == c.caller.Principal && o.Kind == c.Kind && o.Subject == c.Subject && !o.Emergency {
			e, err := c.entry(ctx, o.Sequence)
			if err != nil {
				return p, err
			}
			if e.Header.Verdict.Request != 0 {
				keys = append(keys, calls.ActKey(e.Header.ID))
			}
		}
	}
	subject := gates.PermitSubject(c.Workspace, c.Kind, c.Source, c.Subject)
	for _, r := range view.Gates().Requests() {
		if r.Actor == c.caller.Principal && r.Subject == subject {
			keys = append(keys, calls.ActKey(r.ID))
		}
	}
	seen := 0
	requests := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindGovernanceEscalate, Principal: c.caller.Principal}
	requests.TimeFrom = c.chain.Now().Add(-gates.MaxWait - c.TTL).UnixNano()
	from := uint64(0) // lost requests must not prevent new ones
	for _, l := range view.Losses() {
		from = max(from, l.Last+1)
	}
	for record, err := range c.chain.Scan(ctx, requests, from, view.Head().Size, true) {
		if err != nil {
			return p, err
		}
		e, err := record.Decode()
		var asked catalog.GovernanceEscalate
		if err != nil || e.Envelope == nil || json.Unmarshal(e.Envelope.Payload, &asked) != nil {
			return p, cmp.Or(err, fmt.Errorf("request %d can't be read", e.Header.Sequence))
		}
		if key := calls.ActKey(asked.ID); asked.Subject == subject && !slices.Contains(keys, key) {
			if slot, _, _ := c.chain.Slot(key); slot.State != chain.SlotSealed || slot.Sequence >= view.Head().Size {
				keys = append(keys, key)
			}
		}
		seen++
		if seen == recentRequests {
			break
		}
	}
	for _, key := range keys {
		e, err := c.load(ctx, key)
		if err != nil {
			return p, err
		}
		// A call without an ID is named after its attempt. A call with an ID keeps its approval for itself.
		unnamed := e.attempt() != "" && e.attempt() == calls.Name(e.call.Header.ID, e.call.Header.Principal)
		if unnamed && c.same(&e) {
			if p, err := c.answerFrom(ctx, &e); !errors.Is(err, errAnew) {
				return p, err
			}
		}
	}
	return p, errAnew
}

// answerFrom answers a call from an equal one, or returns errAnew.
func (c *asking) answerFrom(ctx context.Context, e *earlier) (p api.CallPermit, err error) {
	h := &e.last.Header
	switch e.slot.State {
	case chain.SlotSealed:
		return c.take(ctx, e)
	case chain.SlotPending:
		return p, c.waits(e)
	}
	rejection, err := calls.RejectionOf(ctx, c.entryWith, &e.last, c.TTL)
	if err != nil {
		return p, err
	}
	now := c.chain.Now()
	if e.attempt() != c.Attempt && !rejection.Holds(now) {
		return p, errAnew
	}
	if h.Verdict != nil && h.Kind == catalog.KindGovernanceDeny && h.Verdict.Request == 0 {
		return p, errorAt(h.Sequence, api.GateDenied, pipeline.Denied(c.findings(e), h.Verdict, c.Kind), "the denial is recorded; run `exonode policy show` to see the policy in force")
	}
	how, err := c.became(ctx, e.slot, nil)
	if rejection != nil {
		how += "; " + rejection.Describe(now)
	}
	return p, cmp.Or[error](err, errorAt(h.Sequence, api.GateDenied, "the request for "+c.Kind+" "+how, "don't run the call"))
}

// findings returns the items of the protect list that led to the verdict of a request or denial.
func (c *asking) findings(e *earlier) []gates.Finding {
	p := permitProposal(c.caller, e.key.ID, &catalog.GovernancePermit{Workspace: c.Workspace, Source: c.Source, Kind: c.Kind, Subject: c.Subject}, nil, e.call.Envelope.Payload)
	return c.chain.View().Findings(&p, e.last.Header.Verdict)
}

// waits returns the error for a call whose request is pending.
func (c *asking) waits(e *earlier) error {
	state := c.chain.View().Gates()
	seq := e.slot.Sequence
	what := "approval"
	if r, ok := state.Request(seq); ok {
		needs := state.NeedsOf(r.Gate, gates.Event{Workspace: r.Workspace, Source: r.Source, Kind: r.Kind, Subject: r.Subject, Principal: r.Actor, Facts: r.Facts})
		what = needs.Describe()
	}
	findings := c.findings(e)
	message := fmt.Sprintf("%s requires %s%s%s: request %d", c.Kind, what, c.rules(e, findings), pipeline.Doubts(findings), seq)
	if veto, pending := state.PendingVeto(seq); pending {
		message += fmt.Sprintf(", which can't take effect while a veto is pending (request %d)", veto.Sequence)
	}
	return errorAt(seq, api.Escalated, message,
		fmt.Sprintf("repeat the call once request %d is approved; `exonode request show %[1]d` lists the missing approvals", seq))
}

// rules returns a clause that says which conditions hold a call, or "". A condition can be long, so the clause has
// the items' descriptions, and the arguments that have matched.
func (c *asking) rules(e *earlier, findings []gates.Finding) string {
	header := facts.Header{Workspace: c.Workspace, Source: c.Source, Kind: c.Kind, Subject: c.Subject, Principal: c.caller.Principal}
	reading := facts.NewReading(&header, e.call.Envelope.Payload)
	var descriptions, rules []string
	for _, f := range findings {
		if f.Description != "" {
			descriptions = append(descriptions, "“"+f.Description+"”")
		}
		condition, err := facts.Parse(f.If)
		if err != nil || f.Doubt != "" {
			continue
		}
		if matched := reading.Matched(condition); matched != "" || f.Description == "" {
			rules = append(rules, "the rule that matches "+cmp.Or(matched, f.If))
		}
	}
	clause := ""
	if descriptions != nil {
		clause = " for " + strings.Join(descriptions, " and ")
	}
	if rules != nil {
		clause += ", under " + strings.Join(rules, ", and ")
	}
	return clause
}

// entryWith returns the entry that holds an ID, or nil.
func (a *Acts) entryWith(ctx context.Context, key chain.Key) (*chain.Entry, error) {
	slot, used, err := a.chain.Slot(key)
	if err != nil || !used {
		return nil, err
	}
	e, err := a.applied(ctx, slot.Sequence)
	return &e, err
}

// holder returns the attempt that has got a permit, or "".
func (a *Acts) holder(ctx context.Context, permit *chain.Entry) (string, error) {
	e, err := calls.Start(ctx, a.entryWith, permit)
	if err != nil || e == nil {
		return "", err
	}
	var by struct{ Call, Attempt string }
	err = json.Unmarshal(e.Envelope.Payload, &by)
	return by.Call + by.Attempt, err
}

// take gives an earlier call's permit to this attempt, if no other one has had it.
func (c *asking) take(ctx context.Context, e *earlier) (p api.CallPermit, err error) {
	seq := e.slot.Sequence
	holder, err := c.holder(ctx, &e.last)
	if err != nil {
		return p, err
	}
	valid := calls.Valid(c.chain.View(), seq, c.chain.Now())
	if holder == "" && valid {
		start := catalog.GovernanceStart{PermitSeq: int64(seq), Attempt: c.Attempt}
		_, err := c.SealHere(ctx, c.caller, nodeapi.Act{ID: calls.StartKey(seq).ID, Payload: start, Cause: seq})
		switch api.CodeOf(err) {
		case "", api.Conflict:
			if holder, err = c.holder(ctx, &e.last); err != nil {
				return p, err
			}
		case api.Precondition: // it has ended just now
		default:
			return p, err
		}
	}
	switch {
	case holder == c.Attempt && valid:
		return c.granted(ctx, seq)
	case holder == "", holder != c.Attempt && (c.ID == "" || c.used(calls.ForgoKey(seq))):
		return p, errAnew
	}
	slot, _, err := c.chain.Slot(calls.OutcomeKey(&e.call.Header))
	if err == nil && slot.State == chain.SlotSealed {
		done := errorAt(slot.Sequence, api.Taken, fmt.Sprintf("this call has run: its outcome is entry %d", slot.Sequence), "to run it again, use a new id")
		done.Field = "outcome"
		return p, done
	}
	return p, cmp.Or[error](err, errorAt(seq, api.Taken, fmt.Sprintf("permit %d was given out for this call, which may have run", seq),
		fmt.Sprintf("check whether it ran, and report that to %s/%d/outcome; after the outcome not-run, it can be asked again", api.PermitsPath, seq)))
}
