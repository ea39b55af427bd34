package acts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
)

// The extensions of the entry with a call's arguments.
const (
	extensionAttempt = calls.AttemptExtension
	extensionSession = "session"
)

// asking is one attempt to get a permit for a call, on the leader.
type asking struct {
	*Acts
	nodeapi.Call
	caller    nodeapi.Caller
	arguments object
}

// errAnew says that what the chain has of an earlier call doesn't answer this one.
var errAnew = errors.New("the call must be asked anew")

var _ nodeapi.Calls = (*Acts)(nil)

// Ask implements nodeapi.Calls.
func (a *Acts) Ask(ctx context.Context, caller nodeapi.Caller, q nodeapi.Call) (api.CallPermit, error) {
	// A follower doesn't wait for its own copy of the permit, which takes until the leader's next message. Tell
	// and linearizable reads catch up by themselves.
	return throughLeader(ctx, a, a.call, caller, q, func(api.CallPermit) uint64 { return 0 })
}

// answerCall is Ask on the leader.
func (a *Acts) answerCall(ctx context.Context, caller nodeapi.Caller, q nodeapi.Call) (p api.CallPermit, err error) {
	c := asking{Acts: a, Call: q, caller: caller}
	if c.arguments, err = readObject("arguments", q.Arguments); err != nil {
		return p, err
	}
	around, err := readObject("context", q.Context)
	if err = cmp.Or(err, c.arguments.reserved("arguments")); err != nil {
		return p, err
	}
	payload := c.arguments.text
	if len(around.members) > 0 {
		payload = joined(payload, fmt.Appendf(nil, "{%q:%s}", api.CallContext, around.text))
	}
	// A call's ID can have several rounds, if it didn't run. Only the last one can be open.
	round := 1
	for c.used(c.permitKey(round + 1)) {
		round++
	}
	for ctx.Err() == nil {
		if !c.used(c.permitKey(round)) {
			p, err = c.begin(ctx, round, payload)
		} else if p, err = c.resume(ctx, c.permitKey(round)); errors.Is(err, errAnew) {
			round++
		}
		if !errors.Is(err, errAnew) {
			return p, err
		}
	}
	return p, ctx.Err()
}

// used reports whether the chain has an event with a key. If the store fails, sealing reports it.
func (a *Acts) used(key chain.Key) bool {
	_, used, _ := a.chain.Slot(key)
	return used
}

func (c *asking) permitKey(round int) chain.Key {
	return calls.PermitKey(round, c.caller.Principal, cmp.Or(c.ID, c.Attempt))
}

// begin records a call's arguments, and has its gate decide. It returns errAnew if another request was faster.
func (c *asking) begin(ctx context.Context, round int, payload []byte) (p api.CallPermit, err error) {
	permit, err := c.permitFor(c.caller, &nodeapi.Authorization{Workspace: c.Workspace, Source: c.Source, Kind: c.Kind, Subject: c.Subject, Call: c.Attempt, TTL: c.TTL})
	if err != nil {
		return p, err
	}
	if c.ID != "" {
		turn := c.naming[crc32.ChecksumIEEE([]byte(c.ID))%uint32(len(c.naming))]
		select { // otherwise, two principals could both find the ID free
		case turn <- struct{}{}:
			defer func() { <-turn }()
		case <-ctx.Done():
			return p, ctx.Err()
		}
		if err := c.checkID(ctx); err != nil {
			return p, err
		}
	}
	key := c.permitKey(round)
	if c.ID == "" && c.wouldWait(key.ID, permit, payload) {
		select { // otherwise, two equal calls could both open a request
		case c.opening <- struct{}{}:
			defer func() { <-c.opening }()
		case <-ctx.Done():
			return p, ctx.Err()
		}
		if p, err := c.findEarlier(ctx); !errors.Is(err, errAnew) {
			return p, err
		}
	}
	extensions := []chain.Extension{{Name: extensionAttempt, Value: c.Attempt}}
	if c.Session != "" {
		extensions = append(extensions, chain.Extension{Name: extensionSession, Value: c.Session})
	}
	ack, err := c.sealCall(ctx, c.caller, linkedPermit{
		Permit: permit, Round: round, Name: cmp.Or(c.ID, c.Attempt), Arguments: payload, Extensions: extensions,
	}, c.arguments)
	if code := api.CodeOf(err); err == nil || code == api.Escalated || (code == api.Conflict || code == api.NotComparable) && c.used(key) {
		if err == nil && !ack.Duplicate {
			return c.granted(ctx, ack.Sequence)
		}
		return p, errAnew // the chain has the answer
	}
	return p, err
}

// checkID returns an error if another event has the ID under which the call's outcome would be recorded, or if another
// principal has a request or permit for it.
func (c *asking) checkID(ctx context.Context) error {
	view, err := c.current(ctx)
	if err != nil {
		return err
	}
	claimed := func(seq uint64) error {
		return errorAt(seq, api.Conflict, fmt.Sprintf("id %q is already used by another principal's call, which waits or may have run: entry %d", c.ID, seq), "don't run the call; for another operation, use a new id")
	}
	for _, r := range view.Gates().Requests() {
		if !gates.IsPermit(r.Workspace, r.Kind) || r.Actor == c.caller.Principal {
			continue
		}
		operation := about.Permitted(r.Subject)
		if operation.Workspace == c.Workspace && operation.Source == c.Source && calls.Name(r.ID, r.Actor) == c.ID {
			return claimed(r.Sequence)
		}
	}
	for _, p := range view.Gates().Permits() {
		if p.Principal != c.caller.Principal && p.Workspace == c.Workspace && p.Source == c.Source && !p.Emergency {
			if e, err := c.entry(ctx, p.Sequence); err != nil || calls.Name(e.Header.ID, e.Header.Principal) == c.ID {
				return cmp.Or(err, claimed(p.Sequence))
			}
		}
	}
	slot, used, err := c.chain.Slot(chain.Key{Workspace: c.Workspace, Source: c.Source, ID: c.ID})
	if used {
		return errorAt(slot.Sequence, api.Conflict, fmt.Sprintf("id %q is already used by entry %d", c.ID, slot.Sequence), "use a new id")
	}
	return err
}

// wouldWait reports whether a call would need approval.
func (c *asking) wouldWait(id string, permit catalog.GovernancePermit, arguments []byte) bool {
	p := permitProposal(c.caller, id, &permit, nil, arguments)
	v := c.chain.View().Evaluate(&p, c.cfg.Clock().UnixNano())
	return v != nil && v.Decision == chain.Escalate
}

// linkedPermit asks for a permit whose arguments get an entry of their own.
type linkedPermit struct {
	Permit     catalog.GovernancePermit
	Effect     *chain.Effect
	Round      int
	Name       string
	Arguments  []byte
	Extensions []chain.Extension `json:"-"`
}

// sealCall commits the entry with a call's arguments, unless an interrupted attempt has left it, and then the
// permit, request or denial. It runs on the leader.
func (a *Acts) sealCall(ctx context.Context, caller nodeapi.Caller, l linkedPermit, arguments object) (nodeapi.Ack, error) {
	of := &l.Permit
	call := pipeline.Proposed(caller, &chain.Event{
		Workspace: of.Workspace, Source: of.Source, ID: calls.ArgumentsID(l.Round, caller.Principal, l.Name), Kind: catalog.KindGovernanceCall,
		Subject: gates.CallSubject(of.Kind, of.Subject), Payload: l.Arguments, ContentType: "application/json", Extensions: l.Extensions,
	})
	ack, err := a.propose(ctx, caller, call)
	seq := ack.Sequence
	if e := api.AsError(err); e != nil && e.HasSequence && (e.Code == api.Conflict || e.Code == api.NotComparable) {
		earlier, err := a.applied(ctx, e.Sequence)
		if err != nil {
			return ack, err
		}
		if h := &earlier.Header; h.Subject != call.Subject || earlier.Envelope == nil || !arguments.sameArguments(earlier.Envelope.Payload) {
			return ack, otherCall(&earlier)
		}
		seq = e.Sequence
		l.Arguments = earlier.Envelope.Payload
	} else if err != nil {
		return ack, err
	}
	of.ArgsHash = gates.CallLink(seq)
	permit := permitProposal(caller, calls.PermitKey(l.Round, caller.Principal, l.Name).ID, of, l.Effect, l.Arguments)
	permit.Causes = []uint64{seq}
	return a.propose(ctx, caller, permit)
}

// otherCall returns the error for an ID whose entry has other arguments, or none any more.
func otherCall(e *chain.Entry) error {
	err := errorAt(e.Header.Sequence, api.Conflict, "this id is already used by a different call", "use a new id; to repeat a call, resend it unchanged")
	if e.Envelope == nil {
		err.Code = api.NotComparable
		err.Reason = api.EventErased
		err.Message = "this id is already used by a call whose arguments are redacted"
	}
	return err
}

func permitProposal(caller nodeapi.Caller, id string, permit *catalog.GovernancePermit, effect *chain.Effect, arguments []byte) fsm.Proposal {
	payload, _ := json.Marshal(permit) // its effect is valid JSON
	p := pipeline.Proposed(caller, &chain.Event{
		Workspace: catalog.SystemWorkspace, Source: calls.Source, ID: id, Kind: catalog.KindGovernancePermit, Payload: payload, ContentType: "application/json",
		Subject: gates.PermitSubject(permit.Workspace, permit.Kind, permit.Source, permit.Subject), DeclaredEffect: effect,
	})
	p.Arguments = arguments
	return p
}

// applied returns an entry that the store has, which can be slightly earlier than the view.
func (a *Acts) applied(ctx context.Context, seq uint64) (chain.Entry, error) {
	if err := a.chain.AwaitSize(ctx, seq+1); err != nil {
		return chain.Entry{}, err
	}
	return a.entry(ctx, seq)
}

// granted returns the answer for a permit that the caller has just got.
func (a *Acts) granted(ctx context.Context, seq uint64) (api.CallPermit, error) {
	e, err := a.applied(ctx, seq)
	if err != nil {
		return api.CallPermit{}, err
	}
	open := a.chain.View().Gates().Permit(seq)
	if open == nil {
		return api.CallPermit{}, errorAt(seq, api.Taken, "the permit was already used, or an amendment or suspension ended it", "ask again")
	}
	return api.CallPermit{Permit: seq, Call: e.Header.Causes[0], Request: e.Header.Verdict.Request, Expires: time.Unix(0, open.Expires).UTC()}, nil
}
