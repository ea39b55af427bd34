// Package query reads and checks what a request asks for: the parameters of its URL, filters, selections and required
// fields. It knows neither the node nor the caller. Its errors are *api.Error.
package query

import (
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// Params reads the query parameters of a request. It keeps the first error for Done.
type Params struct {
	raw    string
	values url.Values
	err    error
	// empty names a parameter that needs a value, but has none. Done reports unknown parameters first.
	empty string
}

// FromRequest returns the parameters of a request's URL.
func FromRequest(r *http.Request) *Params {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return &Params{err: &api.Error{Code: api.Malformed, Message: "the query is malformed: " + err.Error()}}
	}
	return &Params{raw: r.URL.RawQuery, values: values}
}

// FromValues returns a query of parameters that don't come from a URL. It leaves values unchanged.
func FromValues(values url.Values) *Params { return &Params{values: maps.Clone(values)} }

// FromSelection returns a query of a selection in a request's body.
func FromSelection(selection map[string]string) *Params {
	q := &Params{values: url.Values{}}
	for name, value := range selection {
		q.values.Set(name, value)
		if isBlank(value) { // the empty filter would match everything
			q.Fail(name, "is empty", "give it a value, or omit it")
		}
	}
	return q
}

// Unread returns a copy of the parameters that have not been read yet.
func (q *Params) Unread() url.Values { return maps.Clone(q.values) }

// Text returns a parameter's value, or "".
func (q *Params) Text(name string) string {
	list := q.values[name]
	delete(q.values, name)
	switch {
	case len(list) == 0:
		return ""
	case len(list) > 1 && name == "kind":
		q.Fail(name, "is given more than once", severalKinds)
	case len(list) > 1:
		q.Fail(name, "is given more than once", "send one request for each value")
	}
	return list[0]
}

// NonEmpty is like Text, for a parameter that selects entries or names a workspace. It may be absent, but not blank: a URL
// that is built from an unset variable must not reach other entries.
func (q *Params) NonEmpty(name string) string {
	q.refuseBlank(name)
	return q.Text(name)
}

// refuseBlank makes Done fail if an unread parameter is present, but blank.
func (q *Params) refuseBlank(name string) {
	if slices.ContainsFunc(q.values[name], isBlank) {
		q.empty = name
	}
}

func isBlank(value string) bool { return strings.TrimSpace(value) == "" }

// lines returns the values of a parameter that can be repeated, separated by newlines.
func (q *Params) lines(name string) string {
	list := q.values[name]
	delete(q.values, name)
	return strings.Join(list, "\n")
}

// Uint returns a number up to limit, or 0 if the parameter is absent.
func (q *Params) Uint(name string, limit uint64) uint64 {
	text := q.Text(name)
	if text == "" {
		return 0
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || n > limit {
		q.Fail(name, fmt.Sprintf("is %q", text), fmt.Sprintf("use a number from 0 to %d", limit))
	}
	return n
}

// Position returns a position in the chain, or 0 if the parameter is absent. Positions fit a signed integer, as the OpenAPI
// file says, since generated clients have no larger type.
func (q *Params) Position(name string) uint64 { return q.Uint(name, math.MaxInt64) }

// Sequence returns nil if the parameter is absent or empty.
func (q *Params) Sequence(name string) *uint64 {
	given := q.values.Get(name) != ""
	n := q.Position(name)
	if given {
		return &n
	}
	return nil
}

// Sequences returns the parameters from and to. The RPC accepts a range that ends before it starts, because programs
// compute their ranges from heads that can be stale.
func (q *Params) Sequences() (from, to uint64) {
	from = q.Position("from")
	to = q.Position("to")
	if to != 0 && to < from {
		q.Fail("to", "is less than from: the range ends before it starts", "swap the sequences, or omit one of them")
	}
	return from, to
}

// Bool returns true for a bare name, as in "?reverse", but false for an empty value, as in "?reverse=".
func (q *Params) Bool(name string) bool {
	switch text := q.Text(name); text {
	case "":
		return slices.Contains(strings.Split(q.raw, "&"), name)
	case "false":
		return false
	case "true":
		return true
	default:
		q.Fail(name, fmt.Sprintf("is %q", text), "use true or false")
		return false
	}
}

// UserEvents reads the filter user_events, which the RPCs lack.
func (q *Params) UserEvents() bool {
	const name = "user_events"
	given := q.values.Get(name)
	present := q.values.Has(name)
	only := q.Bool(name)
	if present && given == "" && !only { // a bare name means true
		q.empty = name
	}
	return only
}

func (q *Params) time(name string) *timestamppb.Timestamp {
	text := q.Text(name)
	if text == "" {
		return nil
	}
	t, err := api.ParseTime(text)
	if err != nil {
		q.Fail(name, "is wrong: "+err.Error(), "")
		return nil
	}
	return timestamppb.New(t)
}

// Filter reads a parameter for each field of a filter, and refuses a blank one. search.New checks the result, as it does
// for the RPCs.
func (q *Params) Filter() *exonodev1.Filter {
	filter := new(exonodev1.Filter)
	message := filter.ProtoReflect()
	for _, described := range api.FilterFields() {
		field := message.Descriptor().Fields().ByName(protoreflect.Name(described.Name))
		q.refuseBlank(described.Name)
		if described.Repeats {
			message.Set(field, protoreflect.ValueOfString(q.lines(described.Name)))
			continue
		}
		if value := q.protoValue(described.Name, field.Kind()); value.IsValid() {
			message.Set(field, value)
		}
	}
	return filter
}

// protoValue reads a parameter for a field of the message Filter. The result is invalid if the parameter has no value.
func (q *Params) protoValue(name string, kind protoreflect.Kind) protoreflect.Value {
	switch kind {
	case protoreflect.MessageKind:
		if t := q.time(name); t != nil {
			return protoreflect.ValueOfMessage(t.ProtoReflect())
		}
	case protoreflect.Uint64Kind:
		if seq := q.Sequence(name); seq != nil {
			return protoreflect.ValueOfUint64(*seq)
		}
	default:
		return protoreflect.ValueOfString(q.Text(name))
	}
	return protoreflect.Value{}
}

// Consistency reads the parameters consistency and at_least.
func (q *Params) Consistency() *exonodev1.Consistency {
	level := q.Text("consistency")
	sequence := q.Position("at_least")
	switch level {
	case "", "linearizable":
		if sequence != 0 {
			q.Fail("at_least", "applies only to session reads", "add consistency=session, or omit at_least")
		}
		return new(exonodev1.Consistency)
	case "session":
		return &exonodev1.Consistency{Level: exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_SESSION, Sequence: sequence}
	case "stale":
		return &exonodev1.Consistency{Level: exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_STALE}
	default:
		q.Fail("consistency", fmt.Sprintf("is %q", level), "use linearizable, session or stale")
		return nil
	}
}

// Fail notes what is wrong with a parameter, unless there is an earlier error.
func (q *Params) Fail(name, what, hint string) {
	if q.err == nil {
		q.err = &api.Error{Code: api.BadField, Field: name, Message: "query parameter " + name + " " + what, Hint: hint}
	}
}

// Done returns the first error. A parameter that wasn't read is an error: a misspelt filter must
// not list everything.
func (q *Params) Done() error {
	for _, name := range slices.Sorted(maps.Keys(q.values)) {
		q.Fail(name, "is unknown", "/openapi.yaml lists the parameters")
	}
	if q.empty != "" {
		q.Fail(q.empty, "is empty", "give it a value, or omit it")
	}
	return q.err
}

// PathSequence returns the sequence in a request's path.
func PathSequence(r *http.Request) (uint64, error) {
	seq, err := strconv.ParseUint(r.PathValue("sequence"), 10, 64)
	if err != nil {
		return 0, &api.Error{Code: api.BadField, Field: "sequence", Message: fmt.Sprintf("%q is not a sequence", r.PathValue("sequence")), Hint: "use a whole number from 0"}
	}
	return seq, nil
}
