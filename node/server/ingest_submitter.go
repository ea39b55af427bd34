package server

import (
	"bytes"
	"context"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
)

// maxDelivery returns the maximum size of a request to a hook or of OTLP. Their senders choose the size of a
// batch, and most drop one that is refused.
func (s *Server) maxDelivery() int { return 4 * s.cfg.MaxRequest }

// recordSubmitter submits the events of package ingest.
type recordSubmitter struct{ *service }

// Submit implements ingest.Submitter.
func (s recordSubmitter) Submit(ctx context.Context, events []chain.Event, rated bool) ([]nodeapi.Ack, error) {
	if rated {
		return s.submitAtRate(ctx, events, s.rates)
	}
	return s.submitAtRate(ctx, events, nil)
}

// Repeats implements ingest.Submitter.
func (s recordSubmitter) Repeats(ctx context.Context, from *intake.Source, it *intake.Item, taken uint64) []chain.Event {
	return from.Repeats(it, func() []byte { return s.payload(ctx, taken) })
}

// Taken implements ingest.Submitter.
func (s recordSubmitter) Taken(ctx context.Context, key chain.Key) (bool, error) {
	_, err := s.cfg.Node.Lookup(ctx, key)
	if api.CodeOf(err) == api.NotFound {
		return false, nil
	}
	return err == nil, err
}

// Answered implements ingest.Submitter.
func (s recordSubmitter) Answered(ctx context.Context, items []*intake.Item, acks []nodeapi.Ack) {
	var about subjects
	for i, it := range items {
		about.add(i, &it.Event)
	}
	s.metrics.acks(acks)
	consignmentOf(ctx).answered(acks, about)
}

// payload returns the payload of an entry, or of the event that its request holds. It is for a comparison, and
// not for the caller. It returns nil if there is none.
func (s *service) payload(ctx context.Context, sequence uint64) []byte {
	if _, err := s.node.Await(ctx, nodeapi.Consistency{Level: nodeapi.Session, Sequence: sequence}); err != nil {
		return nil
	}
	record, err := s.cfg.Node.Record(ctx, sequence)
	if err != nil {
		return nil
	}
	encoded := record.Envelope
	if record.Beside != nil {
		encoded = record.Beside
	}
	envelope, _ := chain.DecodeEnvelope(encoded) // a redacted entry has none
	return bytes.Clone(envelope.Payload)
}

// submitAtRate is submitAll for events that count towards their workspaces' rate.
func (s *service) submitAtRate(ctx context.Context, events []chain.Event, limit *rates) ([]nodeapi.Ack, error) {
	sub := submission{count: len(events), events: events}
	if err := sub.admit(ctx, limit); err != nil {
		return nil, err
	}
	acks, err := s.submitAll(ctx, sub.events)
	if err != nil {
		return nil, err
	}
	return sub.merge(acks)
}

// submitAll submits events in order, in parts that fit the node's queue. A sender retries a request unchanged, so
// one that exceeds the whole queue would otherwise never succeed.
func (s *service) submitAll(ctx context.Context, events []chain.Event) (acks []nodeapi.Ack, err error) {
	line := lineAfter(nodeapi.Line{}, events)
	for size := maxEvents; len(events) > 0; {
		part := events[:min(size, len(events))]
		sub := submission{count: len(part), events: part}
		err := sub.submit(ctx, s.node, line)
		if api.CodeOf(err) == api.QueueFull && len(part) > 1 {
			size = len(part) / 2
			continue
		}
		noteFullQueue(ctx, err, events)
		if err != nil && len(acks) > 0 {
			return nil, nodeapi.AfterWrites(err)
		}
		if err != nil {
			return nil, err
		}
		more, err := sub.wait(ctx)
		if err != nil {
			return nil, err
		}
		acks = append(acks, more...)
		events = events[len(part):]
		size = min(2*size, maxEvents)
	}
	return acks, nil
}
