package node

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node/nodeapi"
)

// labNode is the node that the server sees in chaos tests. Events of all protocols pass through its methods,
// where package faults notes them and may refuse them or lose their answers.
type labNode struct{ *Node }

// Submit implements nodeapi.Writer.
func (n labNode) Submit(ctx context.Context, caller nodeapi.Caller, events []chain.Event) (nodeapi.Pending, error) {
	request := faults.RequestOf(ctx)
	if request == nil {
		return n.Node.Submit(ctx, caller, events)
	}
	noted := make([]faults.Event, len(events))
	for i := range events {
		e := &events[i]
		noted[i] = faults.Event{Workspace: e.Workspace, Source: e.Source, ID: e.ID, Kind: e.Kind, Content: contentOf(e.Payload, e.Workspace, e.Source, e.Kind, e.Subject)}
	}
	err := receive(request, noted)
	var pending nodeapi.Pending
	if err == nil {
		pending, err = n.Node.Submit(ctx, caller, events)
	}
	if err != nil {
		return nil, refuseAll(ctx, request, noted, err)
	}
	return &labPending{pending, request, noted}, nil
}

// receive notes events, and returns the error with which a fault refuses them.
func receive(request *faults.Request, noted []faults.Event) error {
	status, err := request.Receive(noted)
	if err != nil || status == 0 {
		return err
	}
	code := api.NoLeader
	if status == api.QueueFull.HTTPStatus() {
		code = api.QueueFull
	}
	return &api.Error{
		Code: code, Message: "the chaos lab refuses this request (an injected fault); nothing in it was written",
		Hint: "retry with the same id after the given delay", RetryAfterMillis: 1000,
	}
}

// refuseAll notes that a whole request has failed, and returns the error for the client.
func refuseAll(ctx context.Context, request *faults.Request, noted []faults.Event, why error) error {
	acks := slices.Repeat([]nodeapi.Ack{{Err: why}}, len(noted))
	return cmp.Or(answer(ctx, request, noted, acks...), why)
}

// contentOf returns a number that only equal events share.
func contentOf(payload []byte, fields ...string) uint64 {
	h := sha256.New()
	fmt.Fprintf(h, "%q%s", fields, payload)
	return binary.BigEndian.Uint64(h.Sum(nil))
}

type labPending struct {
	nodeapi.Pending
	request *faults.Request
	noted   []faults.Event
}

// Wait implements nodeapi.Pending.
func (p *labPending) Wait(ctx context.Context) ([]nodeapi.Ack, error) {
	acks, err := p.Pending.Wait(ctx)
	if err != nil {
		return nil, refuseAll(ctx, p.request, p.noted, err)
	}
	if err := answer(ctx, p.request, p.noted, acks...); err != nil {
		return nil, err
	}
	return acks, nil
}

// answer adds the acks to the received events, and returns an error if the client must not get them.
func answer(ctx context.Context, request *faults.Request, noted []faults.Event, acks ...nodeapi.Ack) error {
	noted = slices.Clone(noted) // the request keeps them until the answer has left
	fresh := false
	for i := range acks {
		a := &acks[i]
		e := &noted[i]
		e.Kind = ""
		e.Content = 0
		if a.Err != nil {
			code := api.CodeOf(a.Err)
			e.Error = a.Err.Error()
			e.Open = code != api.Conflict && code != api.Escalated && code != api.GateDenied
			e.Retry = code.Retryable() || code.HTTPStatus() > http.StatusInternalServerError || code == api.Canceled
			continue
		}
		e.Sequence = a.Sequence
		e.Hash = binary.BigEndian.Uint64(a.Hash[:])
		fresh = fresh || !a.Duplicate
	}
	return request.Answer(ctx, noted, fresh)
}

// Lookup implements nodeapi.Reader. A client that finds its event knows the outcome, as if it had sent it again.
func (n labNode) Lookup(ctx context.Context, key chain.Key) (nodeapi.Lookup, error) {
	found, err := n.Node.Lookup(ctx, key)
	if request := faults.RequestOf(ctx); request != nil && err == nil && found.State == "sealed" {
		err = answer(ctx, request, []faults.Event{{Workspace: key.Workspace, Source: key.Source, ID: key.ID}}, nodeapi.Ack{Sequence: found.Sequence, Duplicate: true})
	}
	return found, err
}

// Ask implements nodeapi.Calls. The call's attempt serves as its ID, since a retry must keep it.
func (n labNode) Ask(ctx context.Context, caller nodeapi.Caller, c nodeapi.Call) (permit api.CallPermit, err error) {
	e := faults.Event{Workspace: c.Workspace, Source: c.Source, ID: c.Attempt, Kind: c.Kind, Content: contentOf(c.Arguments, "call", c.Workspace, c.Source, c.Kind, c.Subject)}
	_, err = noteCall(ctx, e, func() (_ nodeapi.Ack, err error) {
		permit, err = n.Node.Ask(ctx, caller, c)
		return nodeapi.Ack{Sequence: permit.Permit}, err
	})
	return permit, err
}

// Tell implements nodeapi.Calls.
func (n labNode) Tell(ctx context.Context, caller nodeapi.Caller, permit uint64, r api.CallReport) (nodeapi.Ack, error) {
	id := "outcome of permit " + strconv.FormatUint(permit, 10)
	return noteCall(ctx, faults.Event{ID: id, Kind: "call", Content: contentOf(nil, id)}, func() (nodeapi.Ack, error) { return n.Node.Tell(ctx, caller, permit, r) })
}

// noteCall runs a step of a guarded call, and treats it like the submission of an event.
func noteCall(ctx context.Context, e faults.Event, step func() (nodeapi.Ack, error)) (nodeapi.Ack, error) {
	request := faults.RequestOf(ctx)
	if request == nil {
		return step()
	}
	e.Call = true
	noted := []faults.Event{e}
	if err := receive(request, noted); err != nil {
		return nodeapi.Ack{}, refuseAll(ctx, request, noted, err)
	}
	ack, err := step()
	told := ack
	told.Err = err
	if lost := answer(ctx, request, noted, told); lost != nil {
		return nodeapi.Ack{}, lost
	}
	return ack, err
}
