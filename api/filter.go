package api

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// FilterFromProto returns p as a Filter. A nil p selects all entries.
func FilterFromProto(p *exonodev1.Filter) (f chain.Filter, err error) {
	kind := p.GetKind()
	if strings.Contains(strings.TrimSuffix(kind, "*"), "*") {
		return f, &Error{Code: BadField, Field: "kind", Message: fmt.Sprintf("kind is %q, but a * may only stand at the end", kind)}
	}
	message := p.ProtoReflect()
	for _, field := range filterFields {
		if err := field.fromProto(&f, message); err != nil {
			return f, err
		}
	}
	return f, nil
}

func (d FilterField) fromProto(f *chain.Filter, message protoreflect.Message) (err error) {
	field := d.protoField(message)
	if !message.Has(field) {
		return nil
	}
	from := message.Get(field)
	switch to := d.value(f).(type) {
	case *string:
		*to = from.String()
	case *int64:
		*to, err = nanos("filter."+d.Name, from.Message().Interface().(*timestamppb.Timestamp))
	case *chain.Decision:
		*to, err = ParseVerdict(from.String())
	case FilterSequence:
		*to.Sequence = from.Uint()
		*to.IsSet = true
	}
	return err
}

// FilterToProto is the inverse of FilterFromProto.
func FilterToProto(f chain.Filter) *exonodev1.Filter {
	if f == (chain.Filter{}) {
		return nil
	}
	p := new(exonodev1.Filter)
	for _, field := range filterFields {
		field.toProto(p.ProtoReflect(), &f)
	}
	return p
}

func (d FilterField) toProto(message protoreflect.Message, f *chain.Filter) {
	text := d.text(f)
	if text == "" {
		return
	}
	value := protoreflect.ValueOfString(text)
	switch from := d.value(f).(type) {
	case *int64:
		value = protoreflect.ValueOfMessage(timestamppb.New(time.Unix(0, *from)).ProtoReflect())
	case FilterSequence:
		value = protoreflect.ValueOfUint64(*from.Sequence)
	}
	message.Set(d.protoField(message), value)
}

func (d FilterField) protoField(message protoreflect.Message) protoreflect.FieldDescriptor {
	return message.Descriptor().Fields().ByName(protoreflect.Name(d.Name))
}

// SearchVersionOthers is the search_version of a watch. It tells clients that the node applies the filters person and others.
const SearchVersionOthers = 2

// SearchVersionSpellings is the search_version of a listing. It also tells clients that the hints name similar spellings of a person.
const SearchVersionSpellings = 3

// The trailers of an extract. UndecidedTrailer has the number of entries that the filters couldn't decide. Each HintTrailer
// has a hint, escaped as in a URL's path.
const (
	UndecidedTrailer = "Exonode-Undecided"
	HintTrailer      = "Exonode-Hint"
)

// Searches reports whether a filter has any field beyond the workspace, kind, source, principal and time of the commit.
func Searches(f *chain.Filter) bool {
	return *f != chain.Filter{Workspace: f.Workspace, Kind: f.Kind, Source: f.Source, Principal: f.Principal, TimeFrom: f.TimeFrom, TimeTo: f.TimeTo}
}

// verdictWords has the names of decisions, and the words that people use for them.
var verdictWords = map[string]chain.Decision{
	"permit": chain.Permit, "permitted": chain.Permit,
	"warn": chain.Warn, "warned": chain.Warn,
	"escalate": chain.Escalate, "escalated": chain.Escalate, "approval": chain.Escalate, "waits": chain.Escalate,
	"deny": chain.Deny, "denied": chain.Deny,
	"emergency": chain.Emergency,
}

// ParseVerdict reads the verdict of a filter: the name of a decision, or a word such as "denied" or
// "waits". For "", it returns 0.
func ParseVerdict(word string) (chain.Decision, error) {
	d, ok := verdictWords[strings.ToLower(word)]
	if !ok && word != "" {
		return 0, &Error{Code: BadField, Field: "verdict", Message: fmt.Sprintf("verdict %.40q is unknown", word), Hint: "use permit, warn, escalate (or waits), deny or emergency"}
	}
	return d, nil
}
