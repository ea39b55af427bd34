package server

import (
	"context"
	"fmt"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// maxEvents is the maximum number of events per message.
const maxEvents = 4096

// submission is a list of events on their way to the node.
type submission struct {
	count int
	// refused has the errors of the events that the server has refused, by index. events has the others.
	refused map[int]error
	events  []chain.Event
	pending nodeapi.Pending // nil unless the node has events
	weight  int64
	// about describes all events, for the count of refusals.
	about subjects
}

// newSubmission converts the events of a message. An event that can't be converted gets its error in its Ack, like events
// that the node refuses.
func newSubmission(list []*exonodev1.Event) submission {
	s := submission{count: len(list), events: make([]chain.Event, len(list))}
	invalid := make(map[int]error)
	for i := range list {
		if err := api.FillEvent(&s.events[i], list[i]); err != nil {
			invalid[i] = err
		}
		s.about.add(i, &s.events[i])
	}
	s.refuse(invalid)
	return s
}

// checkCount refuses a message with too many events.
func checkCount(list []*exonodev1.Event) error {
	if len(list) <= maxEvents {
		return nil
	}
	message := fmt.Sprintf("%d events in one message, the limit is %d", len(list), maxEvents)
	return &api.Error{Code: api.TooLarge, Field: "events", Message: message, Hint: "send several messages"}
}

// refuse gives events their errors, by their index in s.events, and removes them from that list.
func (s *submission) refuse(errs map[int]error) {
	if len(errs) == 0 {
		return
	}
	if s.refused == nil {
		s.refused = make(map[int]error)
	}
	var kept []chain.Event
	next := 0
	for i := range s.count {
		if s.refused[i] != nil {
			continue
		}
		if err := errs[next]; err != nil {
			s.refused[i] = err
		} else {
			kept = append(kept, s.events[next])
		}
		next++
	}
	s.events = kept
}

// admit applies the workspaces' rate.
func (s *submission) admit(ctx context.Context, r *rates) error {
	refused, err := r.admit(ctx, s.events)
	s.refuse(refused)
	return err
}

// submit passes the events to the node, where they wait in a line.
func (s *submission) submit(ctx context.Context, w nodeapi.Writer, line nodeapi.Line) (err error) {
	if len(s.events) == 0 {
		return nil
	}
	caller := callerOf(ctx)
	caller.Line = line
	if s.pending, err = w.Submit(ctx, caller, s.events); err != nil {
		return err
	}
	s.events = nil // the node has its own copy
	return nil
}

// wait returns one Ack for each event, in order.
func (s *submission) wait(ctx context.Context) ([]nodeapi.Ack, error) {
	var taken []nodeapi.Ack
	if s.pending != nil {
		var err error
		if taken, err = s.pending.Wait(ctx); err != nil {
			return nil, err
		}
	}
	return s.merge(taken)
}

// merge adds the refused events to the node's results.
func (s *submission) merge(taken []nodeapi.Ack) ([]nodeapi.Ack, error) {
	if len(taken)+len(s.refused) != s.count {
		return nil, &api.Error{Code: api.Internal, Message: fmt.Sprintf("the node answered %d of %d events", len(taken), s.count-len(s.refused))}
	}
	if len(s.refused) == 0 {
		return taken, nil
	}
	acks := make([]nodeapi.Ack, 0, s.count)
	for i := range s.count {
		if err, ok := s.refused[i]; ok {
			acks = append(acks, nodeapi.Ack{Err: err})
			continue
		}
		acks = append(acks, taken[0])
		taken = taken[1:]
	}
	return acks, nil
}

// results submits the events of a call, waits for their Acks, and counts them.
func (s *service) results(ctx context.Context, sub submission) ([]nodeapi.Ack, error) {
	if err := sub.admit(ctx, s.rates); err != nil {
		return nil, err
	}
	if err := sub.submit(ctx, s.node, lineAfter(nodeapi.Line{}, sub.events)); err != nil {
		noteFullQueue(ctx, err, sub.events)
		return nil, err
	}
	acks, err := sub.wait(ctx)
	s.metrics.acks(acks)
	consignmentOf(ctx).answered(acks, sub.about)
	return acks, err
}

// Append implements exonodev1connect.LedgerServiceHandler.
func (s *service) Append(ctx context.Context, req *exonodev1.AppendRequest) (*exonodev1.AppendResponse, error) {
	sub := newSubmission([]*exonodev1.Event{req.GetEvent()})
	if err := sub.refused[0]; err != nil {
		consignmentOf(ctx).answered([]nodeapi.Ack{{Err: err}}, sub.about)
		return nil, err
	}
	acks, err := s.results(ctx, sub)
	if err != nil {
		return nil, err
	}
	if acks[0].Err != nil {
		return nil, nodeapi.AckError(&acks[0])
	}
	ack := new(exonodev1.Ack)
	fillAck(ack, &acks[0])
	return &exonodev1.AppendResponse{Ack: ack}, nil
}

// AppendBatch implements exonodev1connect.LedgerServiceHandler.
func (s *service) AppendBatch(ctx context.Context, req *exonodev1.AppendBatchRequest) (*exonodev1.AppendBatchResponse, error) {
	if err := checkCount(req.GetEvents()); err != nil {
		return nil, err
	}
	acks, err := s.results(ctx, newSubmission(req.GetEvents()))
	return &exonodev1.AppendBatchResponse{Acks: acksToProto(acks)}, err
}

// acksToProto converts acks. The result shares their hashes and verdicts.
func acksToProto(acks []nodeapi.Ack) []*exonodev1.Ack {
	list := make([]*exonodev1.Ack, len(acks))
	slab := make([]exonodev1.Ack, len(acks))
	for i := range acks {
		list[i] = &slab[i]
		fillAck(list[i], &acks[i])
	}
	return list
}
