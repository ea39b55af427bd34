package server

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"reflect"
	"sync"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/intake"
	"github.com/exonode/exonode/internal/nodeapi"
)

const (
	// mappingHeader names the hook or built-in mapping whose settings apply to OTLP records or CloudEvents.
	mappingHeader = "X-Exonode-Mapping"
	// maxRecords is the maximum number of records in a delivery. A chunk of Fluent Bit has up to 80,000.
	maxRecords = 1 << 17
	// intakeRules is the rules version from which nodes map records otherwise than the previous release. Until
	// then, a redelivery can reach one of its nodes.
	intakeRules = 5
	// plainRules is the same for the built-in mappings that give plain names and the dates of lines.
	plainRules = 6
)

// mapsAsBefore reports whether a node of an earlier release, which maps a sender's records otherwise, may be in the cluster.
func mapsAsBefore(from *intake.Source, rules uint64) bool {
	if rules < intakeRules {
		return true
	}
	if rules >= plainRules || from.Mapping == nil {
		return false
	}
	builtIn, _, _ := mapping.Builtin(from.Mapping.File().Builtin)
	return builtIn.Formerly.TimeFrom != "" // Slack's, which changed with intakeRules, has none
}

// maxDelivery returns the maximum size of a request to a hook or of OTLP. Their senders choose the size of a
// batch, and most drop one that is refused.
func (s *Server) maxDelivery() int { return 4 * s.cfg.MaxRequest }

// inTurn waits until a request with a number of bytes may be mapped and submitted. Small ones never wait. The caller
// must then call end.
func (s *service) inTurn(ctx context.Context, size int) (end func(), err error) {
	if size < 4*smallBody {
		return func() {}, nil
	}
	return s.batches.Take(ctx)
}

// source returns the sender of a request, with the mapping that its header names.
func (s *service) source(h http.Header) (*intake.Source, error) {
	from := &intake.Source{Origin: mapping.Origin{Header: h.Get}, TextRoom: s.maxDelivery()}
	name := h.Get(mappingHeader)
	if name == "" {
		return from, nil
	}
	from.Origin.Written = s.cfg.Node.Now()
	if hook, ok := s.hook(name); ok {
		from.Mapping = hook.Mapping
		return from, nil
	}
	var err error
	if from.Mapping, err = mapping.New(mapping.Spec{Builtin: name}, nil); err != nil {
		return nil, &api.Error{Code: api.BadField, Field: mappingHeader, Message: fmt.Sprintf("%s: %v", mappingHeader, err), Hint: "name one of those, or a hook of this node"}
	}
	return from, nil
}

// outcome is what became of a record.
type outcome struct {
	Ack
	// unreadable is the reason why Ack is that of a FAMILY.unreadable event, or nil.
	unreadable *api.Error
}

// record submits a request's records in order. If keep is set, those that can't be read are recorded too. limit may be nil.
func (s *service) record(ctx context.Context, from *intake.Source, items []*intake.Item, keep bool, limit *rates) ([]outcome, error) {
	outcomes := make([]outcome, len(items))
	older := sync.OnceValue(func() bool { return mapsAsBefore(from, s.node.View().Rules()) })
	r := round{events: make([]chain.Event, 0, len(items)), items: make([]int, 0, len(items))}
	taken := make(map[chain.Key]bool) // by this request's unreadable events
	spoilt := func(i int, reason error) {
		outcomes[i] = outcome{unreadable: api.AsError(reason)}
		parts := from.Unreadable(items[i], reason)
		if why := s.bypassed(ctx, &items[i].Event, &parts[0]); why != "" {
			outcomes[i].Err = &api.Error{Code: api.CodeOf(reason), Message: why, Hint: api.AsError(reason).Hint}
			return
		}
		for _, ev := range parts {
			key := chain.Key{Workspace: ev.Workspace, Source: ev.Source, ID: ev.ID}
			if taken[key] { // the leader would only answer with a conflict
				ev = intake.Recurrence(ev)
			}
			taken[key] = true
			r.add(i, ev)
		}
	}
	for i, it := range items {
		switch {
		case it.Err != nil && keep:
			spoilt(i, it.Err)
		case it.Err != nil:
			outcomes[i].Err = it.Err
		default:
			ev := it.Event
			if it.Former == nil && older() {
				ev, _ = from.Former(it)
			}
			r.add(i, ev)
		}
	}
	// Each round submits what the answers of the previous one call for. An item takes at most five.
	for first := true; len(r.events) > 0; first = false {
		sent := r
		acks, err := s.submitAtRate(ctx, sent.events, limit)
		if err != nil {
			return nil, err
		}
		limit = nil // a sender repeats its whole request, so the rate must not stop it halfway
		r = round{}
		for n, ack := range acks {
			i := sent.items[n]
			conflict := api.CodeOf(ack.Err) == api.Conflict
			switch o := &outcomes[i]; {
			case o.unreadable != nil && conflict && !intake.Recurs(&sent.events[n]):
				r.add(i, intake.Recurrence(sent.events[n]))
			case o.unreadable != nil: // it may have several parts, and the first refusal counts
				if pieces := intake.Pieces(sent.events[n], ack.Err); pieces != nil {
					r.add(i, pieces...)
				} else if o.Err == nil {
					o.Ack = ack
				}
			case !first: // another form of an event whose ID is taken
				if api.CodeOf(o.Err) == api.Conflict && !conflict {
					o.Ack = ack
				}
			case keep && intake.Spoilt(ack.Err):
				spoilt(i, ack.Err)
			case conflict:
				o.Ack = ack
				r.add(i, from.Repeats(items[i], func() []byte { return s.payload(ctx, api.AsError(ack.Err).Sequence) })...)
				if err := ctx.Err(); err != nil { // the comparison may have been cut short
					return nil, err
				}
			default:
				o.Ack = ack
			}
		}
	}
	var about subjects
	for i, it := range items {
		about.add(i, &it.Event)
	}
	acks := acksOf(outcomes)
	s.metrics.acks(acks)
	consignmentOf(ctx).answered(acks, about)
	return outcomes, nil
}

// bypassed returns the decision about a record that its unreadable event would avoid, or "". The leader checks an
// event's form first, so its refusal doesn't say whether a smaller or a corrected record would have got in.
func (s *service) bypassed(ctx context.Context, record, unreadable *chain.Event) string {
	state := s.node.View().Gates()
	caller := callerOf(ctx)
	if record.Kind == "" || state.Policy() == nil {
		return ""
	}
	predict := func(ev *chain.Event) gates.Outlook {
		e := gates.Event{
			Workspace: ev.Workspace, Source: ev.Source, ID: ev.ID, Kind: ev.Kind, Subject: ev.Subject,
			Principal: caller.Principal, Credential: caller.Credential, Time: s.cfg.Node.Now().UnixNano(),
		}
		e.Facts = state.FactsOf(&e, ev.Payload)
		return state.Foresee(e)
	}
	switch own := predict(record); {
	case !state.Open() && !state.Holds(caller.Principal, gates.Submitter, record.Workspace, record.Kind, unreadable.Source):
		return fmt.Sprintf("%s is not allowed to submit %.140s", caller.Principal, record.Kind)
	case own.Refused != "":
		return fmt.Sprintf("the policy refuses %.140s (%s)", record.Kind, own.Refused)
	case own.Verdict.Decision == chain.Deny:
		return "the policy denies this " + record.Kind
	case own.Verdict.Decision == chain.Escalate && !reflect.DeepEqual(own.Needs, predict(unreadable).Needs):
		return fmt.Sprintf("%s requires an approval that %s doesn't", record.Kind, unreadable.Kind)
	}
	return ""
}

func acksOf(outcomes []outcome) []Ack {
	acks := make([]Ack, len(outcomes))
	for i := range outcomes {
		acks[i] = outcomes[i].Ack
	}
	return acks
}

// round is a list of events, each with the index of its item.
type round struct {
	events []chain.Event
	items  []int
}

func (r *round) add(item int, events ...chain.Event) {
	for _, ev := range events {
		r.events = append(r.events, ev)
		r.items = append(r.items, item)
	}
}

// payload returns the payload of an entry, or of the event that its request holds. It is for a comparison, and
// not for the caller. It returns nil if there is none.
func (s *service) payload(ctx context.Context, sequence uint64) []byte {
	if _, err := s.node.Await(ctx, Consistency{Level: Session, Sequence: sequence}); err != nil {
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
func (s *service) submitAtRate(ctx context.Context, events []chain.Event, limit *rates) ([]Ack, error) {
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
func (s *service) submitAll(ctx context.Context, events []chain.Event) (acks []Ack, err error) {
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
		if api.CodeOf(err) == api.QueueFull && len(acks) > 0 {
			return nil, &api.Error{Code: api.QueueFull, Message: "the node's queue is full", Hint: "retry after the given delay, which adds only the missing records", RetryAfterMillis: api.AsError(err).RetryAfterMillis}
		} else if err != nil {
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

// refusal returns the error for the sender of a record, or nil if the record is in the chain.
func (o *outcome) refusal() *api.Error {
	if o.Err == nil {
		return nil
	}
	e := *ackError(&o.Ack)
	if o.unreadable != nil {
		result := "was not kept"
		if e.Code == api.Escalated {
			result = "waits"
		}
		e.Message = fmt.Sprintf("%s, and the record %s as unreadable: %s", o.unreadable.Message, result, e.Message)
		e.Field = cmp.Or(o.unreadable.Field, e.Field)
	}
	return &e
}
