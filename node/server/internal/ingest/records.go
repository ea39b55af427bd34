package ingest

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"reflect"
	"slices"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/intake"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
)

const (
	// mappingHeader names the hook or built-in mapping whose settings apply to OTLP records or CloudEvents.
	mappingHeader = "X-Exonode-Mapping"
	// maxRecords is the maximum number of records in a delivery. A chunk of Fluent Bit has up to 80,000.
	maxRecords = 1 << 17
	// largeDelivery is the size in bytes from which a request waits for its turn.
	largeDelivery = 256 << 10
)

// inTurn waits until a request with a number of bytes may be mapped and submitted. Small ones never wait. The caller
// must then call end.
func (s *Recorder) inTurn(ctx context.Context, size int) (end func(), err error) {
	if size < largeDelivery {
		return func() {}, nil
	}
	return s.Batches.Take(ctx)
}

// source returns the sender of a request, with the mapping that its header names.
func (s *Recorder) source(h http.Header) (*intake.Source, error) {
	from := &intake.Source{Origin: mapping.Origin{Header: h.Get}, TextRoom: s.MaxDelivery}
	name := h.Get(mappingHeader)
	if name == "" {
		return from, nil
	}
	from.Origin.Written = s.Node.Now()
	if ofHook, ok := s.HookMapping(name); ok {
		from.Mapping = ofHook
		return from, nil
	}
	var err error
	if from.Mapping, err = mapping.New(mapping.Spec{Builtin: name}, nil); err != nil {
		return nil, &api.Error{Code: api.BadField, Field: mappingHeader, Message: fmt.Sprintf("%s: %v", mappingHeader, err), Hint: "name one of those, or a hook of this node"}
	}
	return from, nil
}

// NamesMapping reports whether a request asks for a mapping.
func NamesMapping(h http.Header) bool { return h.Get(mappingHeader) != "" }

// outcome is what became of a record.
type outcome struct {
	nodeapi.Ack
	// Unreadable is the reason why Ack is that of a FAMILY.unreadable event, or nil.
	Unreadable *api.Error
}

// handling says how a route treats its records.
type handling struct {
	// keep is set if the records that can't be read are recorded too.
	keep bool
	// rated is set if the records count towards their workspaces' rate.
	rated bool
	// idKey, if not nil, hides the IDs that are hashes of records.
	idKey idKey
	// delivery is that of a hook. It applies only with idKey.
	delivery delivery
}

// record submits a request's records in order.
func (s *Recorder) record(ctx context.Context, from *intake.Source, items []*intake.Item, how handling) ([]outcome, error) {
	outcomes := make([]outcome, len(items))
	r := round{events: make([]chain.Event, 0, len(items)), items: make([]int, 0, len(items))}
	taken := make(map[chain.Key]bool) // by this request's unreadable events
	spoilt := func(i int, reason error) {
		outcomes[i] = outcome{Unreadable: api.AsError(reason)}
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
		case it.Err != nil && how.keep:
			spoilt(i, it.Err)
		case it.Err != nil:
			outcomes[i].Err = it.Err
		default:
			r.add(i, it.Event)
		}
	}
	// Each round submits what the answers of the previous one call for. An item takes at most five.
	for first := true; len(r.events) > 0; first = false {
		sent := r
		acks, err := s.submit(ctx, sent, how, func(item int) (string, bool) {
			unreadable := outcomes[item].Unreadable != nil
			return how.delivery.scope(from, items[item], unreadable), unreadable || from.HashedID(items[item])
		})
		if err != nil && !first {
			return nil, nodeapi.AfterWrites(err)
		}
		if err != nil {
			return nil, err
		}
		how.rated = false // a sender repeats its whole request, so the rate must not stop it halfway
		r = round{}
		for n, ack := range acks {
			i := sent.items[n]
			conflict := api.CodeOf(ack.Err) == api.Conflict
			switch o := &outcomes[i]; {
			case o.Unreadable != nil && conflict && !intake.Recurs(&sent.events[n]):
				r.add(i, intake.Recurrence(sent.events[n]))
			case o.Unreadable != nil: // it may have several parts, and the first refusal counts
				if pieces := intake.Pieces(sent.events[n], ack.Err); pieces != nil {
					r.add(i, pieces...)
				} else if o.Err == nil {
					o.Ack = ack
				}
			case !first: // another form of an event whose ID is taken
				if api.CodeOf(o.Err) == api.Conflict && !conflict {
					o.Ack = ack
				}
			case how.keep && intake.Spoilt(ack.Err):
				spoilt(i, ack.Err)
			case conflict:
				o.Ack = ack
				r.add(i, s.Submitter.Repeats(ctx, from, items[i], api.AsError(ack.Err).Sequence)...)
				if err := ctx.Err(); err != nil { // the comparison may have been cut short
					return nil, err
				}
			default:
				o.Ack = ack
			}
		}
	}
	s.Submitter.Answered(ctx, items, AcksOf(outcomes))
	return outcomes, nil
}

// submit submits a round. idOf returns the scope of an item's events, and whether their IDs are hashes of its record. The
// round keeps its plain IDs, from which later rounds derive theirs.
func (s *Recorder) submit(ctx context.Context, r round, how handling, idOf func(item int) (scope string, hashed bool)) ([]nodeapi.Ack, error) {
	if how.idKey == nil {
		return s.Submitter.Submit(ctx, r.events, how.rated)
	}
	events := slices.Clone(r.events)
	for n := range events {
		scope, hashed := idOf(r.items[n])
		if !hashed {
			continue
		}
		if err := s.hideID(ctx, how.idKey, &events[n], scope); err != nil {
			return nil, err
		}
	}
	return s.Submitter.Submit(ctx, events, how.rated)
}

// bypassed returns the decision about a record that its unreadable event would avoid, or "". The leader checks an
// event's form first, so its refusal doesn't say whether a smaller or a corrected record would have got in.
func (s *Recorder) bypassed(ctx context.Context, record, unreadable *chain.Event) string {
	state := s.Node.View().Gates()
	caller := s.Callers.Caller(ctx)
	if record.Kind == "" || state.Policy() == nil {
		return ""
	}
	predict := func(ev *chain.Event) gates.Outlook {
		e := gates.Event{
			Workspace: ev.Workspace, Source: ev.Source, ID: ev.ID, Kind: ev.Kind, Subject: ev.Subject,
			Principal: caller.Principal, Credential: caller.Credential, Time: s.Node.Now().UnixNano(),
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

// AcksOf returns the Ack of each outcome.
func AcksOf(outcomes []outcome) []nodeapi.Ack {
	acks := make([]nodeapi.Ack, len(outcomes))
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

// Refusal returns the error for the sender of a record, or nil if the record is in the chain.
func (o *outcome) Refusal() *api.Error {
	if o.Err == nil {
		return nil
	}
	e := *nodeapi.AckError(&o.Ack)
	if o.Unreadable != nil {
		result := "was not kept"
		if e.Code == api.Escalated {
			result = "waits"
		}
		e.Message = fmt.Sprintf("%s, and the record %s as unreadable: %s", o.Unreadable.Message, result, e.Message)
		e.Field = cmp.Or(o.Unreadable.Field, e.Field)
	}
	return &e
}
