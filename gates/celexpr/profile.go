package celexpr

import (
	"errors"
	"sync"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/operators"
)

// Profile is the name of the language that Compile reads, and of how it is evaluated.
const Profile = "cel/1"

// Facts are what a condition can read about an event.
type Facts struct {
	Workspace, Source, Kind, Subject, Principal, Credential, Gate string
	// NoSubject is set if the subject is unknown. A condition whose result depends on it then fails.
	NoSubject bool
	// OnBehalfOf is reserved. The profile has the variable, but gates leave it empty.
	OnBehalfOf string
	// Effect is the effective effect in ten-thousandths: risk, fairness, privacy,
	// novelty, security.
	Effect           [5]uint16
	Declared, Signed bool
	// Minute is the Unix minute of the event's entry. It is never negative.
	Minute int64
	// Counts knows about earlier events. It is called only if the evaluation gets that far.
	Counts Counts
}

// Counts knows how many events have come to the event's gate before it.
type Counts interface {
	// Rate returns the number of earlier events by the same principal within that many minutes,
	// including the minute of the event itself. RateAll counts the events of all principals.
	Rate(minutes int) uint64
	RateAll(minutes int) uint64
	// First reports whether the principal has never submitted an event to this gate before.
	First() bool
}

const (
	varGate    = "gate"
	varSubject = "subject"
)

var errNoSubject = errors.New("the subject is unknown")

// Names that the fold depends on, too.
const (
	varFirstTime = "first_time"
	funcRate     = "rate"
	funcRateAll  = "rate_all"
)

// A Name describes a variable or function of the profile to people who write conditions.
type Name struct{ Name, Type, Says string }

// Variables returns the profile's variables.
func Variables() []Name {
	var list []Name
	for _, v := range textVariables {
		list = append(list, Name{v.name, "string", v.says})
	}
	for _, v := range intVariables {
		list = append(list, Name{v.name, "int", v.says})
	}
	for _, v := range boolVariables {
		list = append(list, Name{v.name, "bool", v.says})
	}
	return list
}

// Functions returns the profile's functions, without operators.
func Functions() []Name {
	return []Name{
		{"rate(minutes)", "int", "number of the principal's earlier events at this gate and in this workspace within that many minutes, 1 to 1440"},
		{"rate_all(minutes)", "int", "the same count for all principals and workspaces"},
		{"text.startsWith(text)", "bool", "whether the text starts with the argument"},
		{"text.endsWith(text)", "bool", "whether the text ends with the argument"},
		{"text.contains(text)", "bool", "whether the text contains the argument"},
	}
}

// variable is a variable with values of type T.
type variable[T any] struct {
	name, says string
	get        func(*Facts) T
}

var textVariables = []variable[string]{
	{"workspace", "the event's workspace", func(f *Facts) string { return f.Workspace }},
	{"source", "the event's source", func(f *Facts) string { return f.Source }},
	{"kind", "the event's kind", func(f *Facts) string { return f.Kind }},
	{varSubject, "the event's subject", func(f *Facts) string { return f.Subject }},
	{"principal", "the submitter", func(f *Facts) string { return f.Principal }},
	{"on_behalf_of", "reserved and always empty", func(f *Facts) string { return f.OnBehalfOf }},
	{"credential", "the type of the submitter's credential", func(f *Facts) string { return f.Credential }},
	{varGate, "the event's gate", func(f *Facts) string { return f.Gate }},
}

var intVariables = []variable[int64]{
	{"risk", "the effective score in ten-thousandths, 0 to 10000", func(f *Facts) int64 { return int64(f.Effect[0]) }},
	{"fairness", "the same", func(f *Facts) int64 { return int64(f.Effect[1]) }},
	{"privacy", "the same", func(f *Facts) int64 { return int64(f.Effect[2]) }},
	{"novelty", "the same", func(f *Facts) int64 { return int64(f.Effect[3]) }},
	{"security", "the same", func(f *Facts) int64 { return int64(f.Effect[4]) }},
	{"hour", "the hour in UTC, 0 to 23", func(f *Facts) int64 { return f.Minute / 60 % 24 }},
	// 1 January 1970 was a Thursday.
	{"weekday", "the day of the week in UTC, 0 (Sunday) to 6", func(f *Facts) int64 { return (f.Minute/(24*60) + 4) % 7 }},
	{"minute", "the minute of the day in UTC, 0 to 1439", func(f *Facts) int64 { return f.Minute % (24 * 60) }},
}

var boolVariables = []variable[bool]{
	{"declared", "whether the submitter declared an effect", func(f *Facts) bool { return f.Declared }},
	{"signed", "whether the submitter signed the event with a registered key", func(f *Facts) bool { return f.Signed }},
	{varFirstTime, "whether this is the principal's first event at the gate", func(f *Facts) bool { return f.Counts.First() }},
}

// environment returns the profile's declarations, without those of the library. It is created
// once, since it never changes and takes a while.
var environment = sync.OnceValues(func() (*cel.Env, error) {
	options := []cel.EnvOption{cel.ClearMacros(), cel.ParserExpressionSizeLimit(maxText), cel.ParserRecursionLimit(64)}
	for _, v := range Variables() {
		options = append(options, cel.Variable(v.Name, types[v.Type]))
	}
	of := func(args ...*cel.Type) []*cel.Type { return args }
	declare := func(name, id string, args []*cel.Type, result *cel.Type) {
		options = append(options, cel.Function(name, cel.Overload(id, args, result)))
	}
	for name, t := range types {
		declare(operators.Equals, "equals_"+name, of(t, t), cel.BoolType)
		declare(operators.NotEquals, "not_equals_"+name, of(t, t), cel.BoolType)
		declare(operators.Conditional, "choose_"+name, of(cel.BoolType, t, t), t)
	}
	for op := range compareInts {
		if op != operators.Equals && op != operators.NotEquals {
			declare(op, op+"int", of(cel.IntType, cel.IntType), cel.BoolType)
		}
	}
	for op := range calculate {
		declare(op, op+"int", of(cel.IntType, cel.IntType), cel.IntType)
	}
	declare(operators.Negate, "negate_int", of(cel.IntType), cel.IntType)
	declare(operators.LogicalNot, "not", of(cel.BoolType), cel.BoolType)
	declare(operators.LogicalAnd, "and", of(cel.BoolType, cel.BoolType), cel.BoolType)
	declare(operators.LogicalOr, "or", of(cel.BoolType, cel.BoolType), cel.BoolType)
	declare(operators.In, "in_ints", of(cel.IntType, cel.ListType(cel.IntType)), cel.BoolType)
	declare(operators.In, "in_strings", of(cel.StringType, cel.ListType(cel.StringType)), cel.BoolType)
	declare(funcRate, "rate", of(cel.IntType), cel.IntType)
	declare(funcRateAll, "rate_all", of(cel.IntType), cel.IntType)
	for name := range compareTexts {
		options = append(options, cel.Function(name, cel.MemberOverload(name+"_string", of(cel.StringType, cel.StringType), cel.BoolType)))
	}
	return cel.NewCustomEnv(options...)
})

var types = map[string]*cel.Type{"string": cel.StringType, "int": cel.IntType, "bool": cel.BoolType}
