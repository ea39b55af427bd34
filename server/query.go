package server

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

// query reads the query parameters of a request. It keeps the first error for done.
type query struct {
	raw    string
	values url.Values
	err    error
	// empty names a parameter that needs a value, but has none. done reports unknown parameters first.
	empty string
}

// newQuery returns the parameters of a request's URL.
func newQuery(r *http.Request) *query {
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return &query{err: &api.Error{Code: api.Malformed, Message: "the query is malformed: " + err.Error()}}
	}
	return &query{raw: r.URL.RawQuery, values: values}
}

// queryFromValues returns a query of parameters that don't come from a URL. It leaves values unchanged.
func queryFromValues(values url.Values) *query { return &query{values: maps.Clone(values)} }

// queryFromSelection returns a query of a selection in a request's body.
func queryFromSelection(selection map[string]string) *query {
	q := &query{values: url.Values{}}
	for name, value := range selection {
		q.values.Set(name, value)
		if strings.TrimSpace(value) == "" { // the empty filter would match everything
			q.fail(name, "is empty", "give it a value, or omit it")
		}
	}
	return q
}

// unread returns a copy of the parameters that have not been read yet.
func (q *query) unread() url.Values { return maps.Clone(q.values) }

// text returns a parameter's value, or "".
func (q *query) text(name string) string {
	list := q.values[name]
	delete(q.values, name)
	switch {
	case len(list) == 0:
		return ""
	case len(list) > 1 && name == "kind":
		q.fail(name, "is given more than once", severalKinds)
	case len(list) > 1:
		q.fail(name, "is given more than once", "send one request for each value")
	}
	return list[0]
}

// lines returns the values of a parameter that can be repeated, separated by newlines.
func (q *query) lines(name string) string {
	list := q.values[name]
	delete(q.values, name)
	if slices.Contains(list, "") {
		q.empty = name
	}
	return strings.Join(list, "\n")
}

// uint returns a number up to limit, or 0 if the parameter is absent.
func (q *query) uint(name string, limit uint64) uint64 {
	text := q.text(name)
	if text == "" {
		return 0
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || n > limit {
		q.fail(name, fmt.Sprintf("is %q", text), fmt.Sprintf("use a number from 0 to %d", limit))
	}
	return n
}

// sequence returns nil if the parameter is absent or empty.
func (q *query) sequence(name string) *uint64 {
	given := q.values.Get(name) != ""
	n := q.uint(name, math.MaxUint64)
	if given {
		return &n
	}
	return nil
}

// sequences returns the parameters from and to. The RPC accepts a range that ends before it starts, because programs
// compute their ranges from heads that can be stale.
func (q *query) sequences() (from, to uint64) {
	from = q.uint("from", math.MaxUint64)
	to = q.uint("to", math.MaxUint64)
	if to != 0 && to < from {
		q.fail("to", "is less than from: the range ends before it starts", "swap the sequences, or omit one of them")
	}
	return from, to
}

// bool returns true for a bare name, as in "?reverse", but false for an empty value, as in "?reverse=".
func (q *query) bool(name string) bool {
	switch text := q.text(name); text {
	case "":
		return slices.Contains(strings.Split(q.raw, "&"), name)
	case "false":
		return false
	case "true":
		return true
	default:
		q.fail(name, fmt.Sprintf("is %q", text), "use true or false")
		return false
	}
}

func (q *query) time(name string) *timestamppb.Timestamp {
	text := q.text(name)
	if text == "" {
		return nil
	}
	t, err := api.ParseTime(text)
	if err != nil {
		q.fail(name, "is wrong: "+err.Error(), "")
		return nil
	}
	return timestamppb.New(t)
}

// filter reads a parameter for each field of a filter. searchFrom checks the result, as it does for the RPCs.
func (q *query) filter() *exonodev1.Filter {
	filter := new(exonodev1.Filter)
	message := filter.ProtoReflect()
	for _, described := range api.FilterFields() {
		field := message.Descriptor().Fields().ByName(protoreflect.Name(described.Name))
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
func (q *query) protoValue(name string, kind protoreflect.Kind) protoreflect.Value {
	switch kind {
	case protoreflect.MessageKind:
		if t := q.time(name); t != nil {
			return protoreflect.ValueOfMessage(t.ProtoReflect())
		}
	case protoreflect.Uint64Kind:
		if seq := q.sequence(name); seq != nil {
			return protoreflect.ValueOfUint64(*seq)
		}
	default:
		return protoreflect.ValueOfString(q.text(name))
	}
	return protoreflect.Value{}
}

// consistency reads the parameters consistency and at_least.
func (q *query) consistency() *exonodev1.Consistency {
	level := q.text("consistency")
	sequence := q.uint("at_least", math.MaxUint64)
	switch level {
	case "", "linearizable":
		if sequence != 0 {
			q.fail("at_least", "applies only to session reads", "add consistency=session, or omit at_least")
		}
		return new(exonodev1.Consistency)
	case "session":
		return &exonodev1.Consistency{Level: exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_SESSION, Sequence: sequence}
	case "stale":
		return &exonodev1.Consistency{Level: exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_STALE}
	default:
		q.fail("consistency", fmt.Sprintf("is %q", level), "use linearizable, session or stale")
		return nil
	}
}

// fail notes what is wrong with a parameter, unless there is an earlier error.
func (q *query) fail(name, what, hint string) {
	if q.err == nil {
		q.err = &api.Error{Code: api.BadField, Field: name, Message: "query parameter " + name + " " + what, Hint: hint}
	}
}

// done returns the first error. A parameter that wasn't read is an error: a misspelt filter must
// not list everything.
func (q *query) done() error {
	for _, name := range slices.Sorted(maps.Keys(q.values)) {
		q.fail(name, "is unknown", "/openapi.yaml lists the parameters")
	}
	if q.empty != "" {
		q.fail(q.empty, "is empty", "give it a value, or omit it")
	}
	return q.err
}
