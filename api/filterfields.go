package api

import (
	"slices"
	"strconv"
	"time"

	"github.com/exonode/exonode/chain"
)

// FilterField describes a field of [chain.Filter]. The flags of the commands, the parameters of the routes, the conversions to and
// from protobuf, and IgnoredFilter all follow from these descriptions.
type FilterField struct {
	// Name is that of the query parameter, and of the field in the protobuf message Filter.
	Name string
	// Flag is the name of the commands' flag, and Help its description. Back quotes mark the name of the flag's value.
	Flag, Help string
	// Repeats is set if the flag and the parameter can be given several times. The field has the values, separated by newlines.
	Repeats bool

	// value implements Value.
	value func(*chain.Filter) any
	// unchecked is set for the fields that IgnoredFilter skips, since every node knows them. Leave it unset for a new field.
	unchecked bool
	// maxSize is the size of the longest value in bytes, or 0 for maxFilterValue.
	maxSize int
}

var filterFields = []FilterField{
	{
		Name: "workspace", Flag: "workspace", unchecked: true,
		Help:  "entries of this `workspace`; the cluster's own entries are in the workspace system",
		value: func(f *chain.Filter) any { return &f.Workspace },
	},
	{
		Name: "kind", Flag: "kind", unchecked: true,
		Help:  "entries of this `kind`; a pattern such as \"agent.*\" selects all kinds with that prefix",
		value: func(f *chain.Filter) any { return &f.Kind },
	},
	{
		Name: "source", Flag: "source", unchecked: true,
		Help:  "entries from this `source`",
		value: func(f *chain.Filter) any { return &f.Source },
	},
	{
		Name: "principal", Flag: "principal", unchecked: true,
		Help:  "entries submitted by this `principal`",
		value: func(f *chain.Filter) any { return &f.Principal },
	},
	{
		Name: "time_from", Flag: "from-time", unchecked: true,
		Help:  "entries committed at this `time` or later: RFC 3339, or an age (90s, 2h, 7d)",
		value: func(f *chain.Filter) any { return &f.TimeFrom },
	},
	{
		Name: "time_to", Flag: "to-time", unchecked: true,
		Help:  "entries committed before this `time`",
		value: func(f *chain.Filter) any { return &f.TimeTo },
	},
	{
		Name: "subject", Flag: "subject", unchecked: true,
		Help:  "entries about this `subject`",
		value: func(f *chain.Filter) any { return &f.Subject },
	},
	{
		Name: "actor", Flag: "actor",
		Help:  "entries whose sender says that this `user` did it",
		value: func(f *chain.Filter) any { return &f.Actor },
	},
	{
		Name: "id_prefix", Flag: "id-prefix", unchecked: true,
		Help:  "entries whose ID starts with this `text`",
		value: func(f *chain.Filter) any { return &f.IDPrefix },
	},
	{
		Name: "event_time_from", Flag: "from-event-time", unchecked: true,
		Help:  "events that occurred at this `time` or later: RFC 3339, or an age (90s, 2h, 7d)",
		value: func(f *chain.Filter) any { return &f.EventTimeFrom },
	},
	{
		Name: "event_time_to", Flag: "to-event-time", unchecked: true,
		Help:  "events that occurred before this `time`",
		value: func(f *chain.Filter) any { return &f.EventTimeTo },
	},
	{
		Name: "cause", Flag: "cause", unchecked: true,
		Help:  "entries that name this `sequence` among their causes",
		value: func(f *chain.Filter) any { return FilterSequence{Sequence: &f.Cause, IsSet: &f.HasCause} },
	},
	{
		Name: "verdict", Flag: "verdict", unchecked: true,
		Help:  "entries with this `decision`: permit, warn, escalate (or waits), deny or emergency",
		value: func(f *chain.Filter) any { return &f.Verdict },
	},
	{
		Name: "text", Flag: "text", unchecked: true, maxSize: 1024,
		Help:  "entries whose payload contains this `text`, in upper or lower case",
		value: func(f *chain.Filter) any { return &f.Text },
	},
	{
		Name: "where", Flag: "where", unchecked: true, maxSize: 1024,
		Help:  "entries whose payload satisfies this `condition`, such as 'data.order == 4711'",
		value: func(f *chain.Filter) any { return &f.Where },
	},
	{
		Name: "person", Flag: "person", Repeats: true,
		Help:  "entries with this whole `ID` or name in their actor, subject or payload; repeat it to match any of several",
		value: func(f *chain.Filter) any { return &f.Person },
	},
	{
		Name: "others", Flag: "others",
		Help:  "with --person, a `choice` for the entries whose subject is someone or something else: omit, only, or include",
		value: func(f *chain.Filter) any { return &f.Others },
	},
}

// FilterFields describes all fields of a filter.
func FilterFields() []FilterField { return slices.Clone(filterFields) }

// FilterSequence points to a sequence in a filter. It needs a mark, since 0 is a sequence too.
type FilterSequence struct {
	Sequence *uint64
	IsSet    *bool
}

// Value points to the field in a filter. The result is a *string, an *int64 with a time in Unix nanoseconds, a *chain.Decision
// or a [FilterSequence]. Later releases may add fields of other types.
func (d FilterField) Value(f *chain.Filter) any { return d.value(f) }

// text returns the field's value as a query parameter, or "" if the filter doesn't set it.
func (d FilterField) text(f *chain.Filter) string {
	switch v := d.value(f).(type) {
	case *string:
		return *v
	case *int64:
		if *v != 0 {
			return time.Unix(0, *v).UTC().Format(time.RFC3339Nano)
		}
	case *chain.Decision:
		if *v != 0 {
			return v.String()
		}
	case FilterSequence:
		if *v.IsSet {
			return strconv.FormatUint(*v.Sequence, 10)
		}
	}
	return ""
}

// only returns a filter that has no other field of f.
func (d FilterField) only(f *chain.Filter) *chain.Filter {
	only := new(chain.Filter)
	switch from := d.value(f).(type) {
	case *string:
		*d.value(only).(*string) = *from
	case *int64:
		*d.value(only).(*int64) = *from
	case *chain.Decision:
		*d.value(only).(*chain.Decision) = *from
	case FilterSequence:
		to := d.value(only).(FilterSequence)
		*to.Sequence = *from.Sequence
		*to.IsSet = *from.IsSet
	}
	return only
}

// IgnoredFilter returns the name of a field that a node must have ignored, if it returned an entry for a filter. Otherwise it
// returns "". Routes refuse a parameter that they don't know, but the RPCs List and Watch skip such a field in silence.
//
// It sees only the entry's header, so it can't check a field that depends on payloads.
func IgnoredFilter(f *chain.Filter, returned *chain.Header) (name string) {
	for i := range filterFields {
		field := &filterFields[i]
		if field.unchecked || field.text(f) == "" {
			continue
		}
		if !field.only(f).Match(returned) {
			return field.Name
		}
	}
	return ""
}
