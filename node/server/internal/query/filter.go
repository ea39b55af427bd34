package query

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/cloudevents"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
)

// severalKinds is the hint for clients that want entries of several kinds.
const severalKinds = `send one request for each kind, or use a prefix such as "agent.*"`

// Filter returns the filter that p describes. It refuses a filter that no entry can match, because
// an empty result would look like an answer. All listings and watches use it, so that every client gets
// the same rules.
func Filter(p *exonodev1.Filter) (chain.Filter, error) {
	f, err := api.FilterFromProto(p)
	if tooLarge := api.CheckFilterSize(&f); tooLarge != nil {
		return f, tooLarge
	}
	if strings.ContainsAny(p.GetKind(), ",;|") {
		return chain.Filter{}, &api.Error{Code: api.BadField, Field: "kind", Message: fmt.Sprintf("kind is %.200q, but a filter takes one kind", p.GetKind()), Hint: severalKinds}
	}
	if err != nil {
		return f, err
	}
	if f.Kind != "" && !strings.HasSuffix(f.Kind, "*") {
		kind := cloudevents.Kind(f.Kind) // so that the type of a CloudEvent finds its entry
		if kind == "event."+f.Kind {
			// Most people who write "agent" mean "agent.*". A legal hold on event.agent would protect nothing.
			return f, &api.Error{
				Code: api.BadField, Field: "kind", Message: fmt.Sprintf("kind is %q, but a kind has at least two words", f.Kind),
				Hint: fmt.Sprintf("use %q for all kinds that begin with %s, or %q for CloudEvents of type %s", f.Kind+".*", f.Kind, kind, f.Kind),
			}
		}
		f.Kind = kind
	}
	if p.GetTimeTo() != nil && (f.TimeTo < f.TimeFrom || f.TimeTo <= 0) {
		return f, errBackwards("filter.time_to", f.TimeTo)
	}
	if p.GetEventTimeTo() != nil && (f.EventTimeTo < f.EventTimeFrom || f.EventTimeTo <= 0) {
		return f, errBackwards("filter.event_time_to", f.EventTimeTo)
	}
	return f, possible(&f)
}

func errBackwards(field string, end int64) error {
	return &api.Error{
		Code: api.BadField, Field: field, Message: fmt.Sprintf("no entry can match the filter: its time range ends at %s, before it starts", entryjson.Time(end)),
		Hint: "swap the times, or omit one of them",
	}
}

// possible returns an error if no entry can have the filter's values.
func possible(f *chain.Filter) error {
	const valid = "x"
	entry := chain.Event{
		Workspace: cmp.Or(f.Workspace, valid), Source: cmp.Or(f.Source, valid), ID: cmp.Or(f.IDPrefix, valid),
		Kind: cmp.Or(strings.Replace(f.Kind, "*", valid, 1), valid), Subject: f.Subject,
	}
	entry.SetActor(f.Actor)
	err := entry.Validate(0)
	if wrong, ok := errors.AsType[*chain.FieldError](err); ok {
		if strings.HasPrefix(wrong.Field, "extensions") {
			wrong.Field = "actor"
		}
		return &api.Error{Code: api.BadField, Field: wrong.Field, Message: "no entry can match the filter: " + err.Error(), Hint: "write the " + wrong.Field + " as entries have it"}
	}
	return err
}
