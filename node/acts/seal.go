// Package acts commits what callers do to the cluster itself: decisions, permits, emergencies, redactions,
// holds, and changes to people, policy and catalog. An act is an event of workspace system that a node writes
// in a caller's name. The caller's node prepares it from its own state, and the leader commits it.
//
// The package refuses early what cannot succeed, but enforces nothing: the state machine checks every act
// again. Package server calls it.
package acts

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/network/idtoken"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/calls"
	"github.com/exonode/exonode/node/erasure/resent"
	"github.com/exonode/exonode/node/erasure/selectors"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/transport"
)

// The sources of acts, besides calls.Source.
const (
	sourceCatalog   = "exonode:catalog"
	sourceRedaction = "exonode:redaction" // also of holds and losses
)

// Chain is this node's copy of the chain. Its methods are safe for concurrent use, and their errors are
// *api.Error or context errors.
type Chain interface {
	nodeapi.Reader
	nodeapi.Prefetcher
	nodeapi.NameIndex
	// Slot returns the outcome of the event with a key, and whether there is one.
	Slot(chain.Key) (chain.Slot, bool, error)
	// AwaitSize returns once View covers size entries.
	AwaitSize(ctx context.Context, size uint64) error
}

// Config contains what Acts needs. All fields but KubernetesAccount are required.
type Config struct {
	NodeID    string
	Chain     Chain
	Pipeline  *pipeline.Pipeline
	Transport *transport.Transport
	// Leader returns the leader's node ID, or "".
	Leader func() string
	// Clock is the node's own clock, by which it stamps entries while it leads.
	Clock func() time.Time
	// Check returns an error unless a forwarded caller's token identifies it.
	Check func(nodeapi.Caller, nodeapi.Secret) error
	// Refused records a refused act, unless err is nil or has an entry of its own.
	Refused func(caller nodeapi.Caller, kind, subject string, err error)
	// Storage asks all members for the state of their storage. It is nil for those that don't answer.
	Storage func(context.Context) (leader *api.StorageStatus, all []*api.StorageStatus)
	// Matcher prepares the selection of a legal hold, and ErasureMatcher that of an erasure.
	Matcher, ErasureMatcher func(selection map[string]string) (nodeapi.Matcher, error)
	// SelectorKeys has the keys for the selectors of erasures.
	SelectorKeys *resent.Keys
	// KubernetesAccount is the directory of a service account, with which the leader reads the keys of its issuer.
	KubernetesAccount string
}

// Acts implements nodeapi.Acts. It is safe for concurrent use.
type Acts struct {
	// CheckRemoval returns nil once the leader may record a node's removal. It may wait for some seconds. Set it
	// before the node serves.
	CheckRemoval func(ctx context.Context, nodeID string) error

	cfg     Config
	chain   Chain
	forward Operation[batch, nodeapi.Ack]

	call   Operation[nodeapi.Call, api.CallPermit]
	linked Operation[linkedPermit, nodeapi.Ack]
	// opening is held while a call looks for an earlier request, and opens one if there is none.
	opening chan struct{}
	// One of naming, chosen by a call's ID, is held while the call checks that ID and uses it.
	naming [256]chan struct{}

	selectors *selectors.Keeper
	resent    *resent.Config

	signIn   Operation[signIn, nodeapi.SignedIn]
	verifier idtoken.Verifier
}

// New returns the Acts of a node, and serves the acts that other members forward.
func New(cfg Config) *Acts {
	a := &Acts{cfg: cfg, chain: cfg.Chain}
	a.selectors = selectors.New(selectors.Config{Chain: cfg.Chain, Compile: cfg.Matcher, Copies: a.erasableCopies})
	a.resent = &resent.Config{
		Chain: cfg.Chain, Keys: cfg.SelectorKeys, Erasures: a.erasuresWithSelectors, Compile: cfg.ErasureMatcher, OldestHold: a.oldestHold,
	}
	a.verifier.KubernetesAccount = cfg.KubernetesAccount
	a.forward = fromFloor(a, AtLeader(a, "seal", a.commit))
	a.call = fromFloor(a, AtLeader(a, "call", a.answerCall))
	a.linked = fromFloor(a, AtLeader(a, "linked-permit", a.sealLinked))
	a.opening = make(chan struct{}, 1)
	for i := range a.naming {
		a.naming[i] = make(chan struct{}, 1)
	}
	noCallerYet := func(nodeapi.Caller, nodeapi.Secret) error { return nil }
	a.signIn = fromFloor(a, atLeader(a, "sign-in", noCallerYet, a.startSession))
	return a
}

// fromFloor makes an operation fail while this node is below the floor of the rules version. A leader of the previous
// release would perform it under older rules than this node expects.
func fromFloor[Q, A any](a *Acts, do Operation[Q, A]) Operation[Q, A] {
	return func(ctx context.Context, caller nodeapi.Caller, q Q) (none A, _ error) {
		if err := a.cfg.Pipeline.CheckFloor(); err != nil {
			return none, err
		}
		return do(ctx, caller, q)
	}
}

// batch contains acts of one caller and source, as they are sent to the leader.
type batch struct {
	Source string    `json:"source"`
	Acts   []encoded `json:"acts"`
}

type encoded struct {
	Kind    string          `json:"kind"`
	ID      string          `json:"id"`
	Subject string          `json:"subject,omitempty"`
	Payload json.RawMessage `json:"payload"`
	Effect  *chain.Effect   `json:"effect,omitempty"`
	Causes  []uint64        `json:"causes,omitempty"`
}

func (a *Acts) encode(source string, acts ...nodeapi.Act) (batch, error) {
	b := batch{Source: source}
	state := a.chain.View().Gates()
	for _, act := range acts {
		kind := cmp.Or(act.Kind, catalog.KindOf(act.Payload))
		payload, err := json.Marshal(act.Payload)
		if err != nil {
			return b, fmt.Errorf("encode %s: %w", kind, err)
		}
		e := encoded{kind, cmp.Or(act.ID, rand.Text()), state.Subject(kind, payload), payload, act.Effect, nil}
		if act.Cause != 0 {
			e.Causes = []uint64{act.Cause}
		}
		b.Acts = append(b.Acts, e)
	}
	return b, nil
}

// Seal implements nodeapi.Acts.
func (a *Acts) Seal(ctx context.Context, caller nodeapi.Caller, act nodeapi.Act) (nodeapi.Ack, error) {
	return a.seal(ctx, caller, calls.Source, act)
}

// SealHere is like Seal, for acts that only the leader can prepare. It fails if this node does not lead.
func (a *Acts) SealHere(ctx context.Context, caller nodeapi.Caller, act nodeapi.Act) (nodeapi.Ack, error) {
	b, err := a.encode(calls.Source, act)
	if err != nil {
		return nodeapi.Ack{}, err
	}
	return a.commit(ctx, caller, b)
}

// seal has the leader commit acts, and retries while no leader is reachable. It returns the result of the first
// refused act, or else of the last act. This node has applied the result's entry by then, so that the caller can
// use it at once.
func (a *Acts) seal(ctx context.Context, caller nodeapi.Caller, source string, acts ...nodeapi.Act) (nodeapi.Ack, error) {
	b, err := a.encode(source, acts...)
	if err != nil {
		return nodeapi.Ack{}, err
	}
	return throughLeader(ctx, a, a.forward, caller, b, sequenceOf)
}

func sequenceOf(ack nodeapi.Ack) uint64 { return ack.Sequence }

// throughLeader performs an operation that can be repeated. It retries while no leader is reachable, and if the
// leader changed before the outcome was known. It returns once this node has applied the entry that the answer or
// error names.
func throughLeader[Q, A any](ctx context.Context, a *Acts, do Operation[Q, A], caller nodeapi.Caller, q Q, sequence func(A) uint64) (A, error) {
	var unknown, lost error // of attempts that may have committed
	for {
		answer, err := do(ctx, caller, q)
		if errors.As(err, new(unanswered)) {
			lost = errUnanswered
		}
		e := api.AsError(err)
		switch {
		case e == nil:
			return answer, a.chain.AwaitSize(ctx, sequence(answer)+1)
		case e.HasSequence:
			_ = a.chain.AwaitSize(ctx, e.Sequence+1) // err says more than a timeout
			return answer, err
		case e.Code == api.UnknownOutcome && pipeline.Retriable(e):
			unknown = err
		case e.Code != api.NoLeader:
			return answer, cmp.Or(unknown, err)
		}
		if !wait.For(ctx, 50*time.Millisecond) {
			return answer, cmp.Or(unknown, lost, err)
		}
	}
}

// commit submits acts on the leader.
func (a *Acts) commit(ctx context.Context, caller nodeapi.Caller, b batch) (ack nodeapi.Ack, err error) {
	if !slices.Contains([]string{calls.Source, sourceCatalog, sourceRedaction}, b.Source) {
		return ack, fmt.Errorf("acts cannot have source %q", b.Source)
	}
	proposals := make([]fsm.Proposal, len(b.Acts))
	for i, act := range b.Acts {
		if err := a.checkApproval(ctx, act); err != nil {
			a.cfg.Refused(caller, act.Kind, act.Subject, err)
			return ack, err
		}
		proposals[i] = pipeline.Proposed(caller, &chain.Event{
			Workspace: catalog.SystemWorkspace, Source: b.Source, ID: act.ID, Kind: act.Kind, Subject: act.Subject,
			Payload: act.Payload, ContentType: "application/json", DeclaredEffect: act.Effect, Causes: act.Causes,
		})
	}
	return a.propose(ctx, caller, proposals...)
}

// propose submits proposals on the leader, and records a refusal. Every act takes this path.
func (a *Acts) propose(ctx context.Context, caller nodeapi.Caller, proposals ...fsm.Proposal) (ack nodeapi.Ack, err error) {
	for i := range proposals {
		if err := a.possible(&proposals[i]); err != nil {
			a.cfg.Refused(caller, proposals[i].Kind, proposals[i].Subject, err)
			return ack, err
		}
	}
	pending, err := a.cfg.Pipeline.SubmitActs(ctx, proposals)
	if err != nil {
		return ack, err
	}
	acks, err := pending.Wait(ctx)
	for i := 0; i < len(acks) && err == nil; i++ {
		ack = acks[i]
		err = ack.Err
		ack.Err = nil
		a.cfg.Refused(caller, proposals[i].Kind, proposals[i].Subject, err)
	}
	return ack, err
}

// possible returns an error if there is no point in proposing an act, or in asking for its approval.
// The state machine checks again when the act takes effect.
func (a *Acts) possible(p *fsm.Proposal) error {
	act := gates.ActOf(p.Workspace, p.Kind)
	if !act.People && !act.Checked() {
		return nil
	}
	if _, known, err := a.chain.Slot(p.Key()); err != nil || known {
		return err // a repeated request gets its previous answer
	}
	view := a.chain.View()
	if act.People {
		now := a.chain.Now().UnixNano()
		tried := *p
		tried.Verdict = view.Evaluate(p, now)
		// A denial for lack of a branch's approval gets its own entry.
		if _, err := view.After(&tried, now); err != nil && !errors.Is(err, gates.ErrBranch) {
			return refusal(err)
		}
	}
	if err := checkMemberToken(view.Gates(), p); err != nil {
		return refusal(err)
	}
	if p.Kind == catalog.KindAuthGrant {
		return checkGrant(view.Gates(), p.Payload, a.cfg.Clock().UnixNano())
	}
	return refusal(view.Gates().Check(p.Kind, p.Payload, a.cfg.Clock().UnixNano()))
}

// refusal converts an error of the governance state, or nil, for the API.
func refusal(err error) error {
	if err == nil {
		return nil
	}
	return pipeline.Refusal(err)
}

// refuse records that an act with a payload's type was refused before it was sealed, and returns err.
func (a *Acts) refuse(caller nodeapi.Caller, payload any, subject string, err error) error {
	a.cfg.Refused(caller, catalog.KindOf(payload), subject, err)
	return err
}

// current returns a view that covers every entry acknowledged so far.
func (a *Acts) current(ctx context.Context) (*fsm.View, error) {
	_, err := a.chain.Await(ctx, nodeapi.Consistency{Level: nodeapi.Linearizable})
	if cause := context.Cause(ctx); err != nil && api.ReasonOf(cause) == api.NodeStale {
		err = cause // a cancellation would leave open whether the act was committed
	}
	return a.chain.View(), err
}

// entry returns a decoded entry.
func (a *Acts) entry(ctx context.Context, seq uint64) (chain.Entry, error) {
	record, err := a.chain.Record(ctx, seq)
	if err != nil {
		return chain.Entry{}, err
	}
	return record.Decode()
}

// attempt returns the ID and slot of the last attempt at an act that takes effect at most once, if that is sealed
// or pending. Otherwise, it returns an ID for the next attempt, with an empty slot: an attempt that was denied,
// rejected or withdrawn has used up its ID.
func (a *Acts) attempt(source, base string) (id string, slot chain.Slot, err error) {
	for id = base; ; id = fmt.Sprintf("%s/%d", base, slot.Sequence) {
		var used bool
		slot, used, err = a.chain.Slot(chain.Key{Workspace: catalog.SystemWorkspace, Source: source, ID: id})
		if err != nil || !used || slot.State == chain.SlotSealed || slot.State == chain.SlotPending {
			return id, slot, err
		}
	}
}

// errorAt returns an error about an entry.
func errorAt(seq uint64, code api.Code, message, hint string) *api.Error {
	return &api.Error{Code: code, Message: message, Hint: hint, Sequence: seq, HasSequence: true}
}

// WaitsFor returns the error for a change that takes effect once a request is approved.
func WaitsFor(what string, request uint64) error {
	return errorAt(request, api.Escalated, fmt.Sprintf("%s requires approval: request %d", what, request),
		fmt.Sprintf("it takes effect once an approver runs `exonode request approve %d`", request))
}

// CallID returns a random ID for one call.
func CallID() string {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}
