package celexpr_test

import (
	"fmt"
	"strings"
	"testing"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"pgregory.net/rapid"

	"github.com/exonode/exonode/gates/celexpr"
	"github.com/exonode/exonode/test/kit/property"
)

// expression draws a random expression of one of the profile's types.
func expression(t *rapid.T, typ string, depth int) string {
	pick := func(name string, of ...string) string { return rapid.SampledFrom(of).Draw(t, name) }
	sub := func(typ string) string { return expression(t, typ, depth-1) }
	var names []string
	for _, v := range celexpr.Variables() {
		if v.Type == typ {
			names = append(names, v.Name)
		}
	}
	if depth == 0 || rapid.IntRange(0, 5).Draw(t, "leaf") == 0 {
		switch typ {
		case "int":
			names = append(names, "0", "1", "-1", "7", "3000", "9223372036854775807", "-9223372036854775808", "rate(5)", "rate_all(90)")
		case "string":
			names = append(names, "''", "'prod'", `"tool.execute"`, "'o'")
		case "bool":
			names = append(names, "true", "false")
		}
		return pick("name", names...)
	}
	if rapid.IntRange(0, 7).Draw(t, "choice") == 0 {
		return fmt.Sprintf("(%s ? %s : %s)", sub("bool"), sub(typ), sub(typ))
	}
	switch typ {
	case "string":
		return sub(typ)
	case "int":
		if rapid.IntRange(0, 5).Draw(t, "sign") == 0 {
			return "-(" + sub("int") + ")"
		}
		return fmt.Sprintf("(%s %s %s)", sub("int"), pick("operator", "+", "-", "*", "/", "%"), sub("int"))
	}
	switch rapid.IntRange(0, 7).Draw(t, "form") {
	case 0:
		return "!(" + sub("bool") + ")"
	case 1:
		return fmt.Sprintf("(%s %s %s)", sub("string"), pick("operator", "==", "!="), sub("string"))
	case 2:
		return fmt.Sprintf("(%s).%s(%s)", sub("string"), pick("function", "startsWith", "endsWith", "contains"), sub("string"))
	case 3:
		return fmt.Sprintf("(%s in [%s])", sub("int"), pick("list", "", "0", "1, 2, 3000", "-1, 7"))
	case 4:
		return fmt.Sprintf("(%s in [%s])", sub("string"), pick("list", "''", "'prod', 'default'"))
	case 5:
		return fmt.Sprintf("(%s %s %s)", sub("int"), pick("operator", "==", "!=", "<", "<=", ">", ">="), sub("int"))
	}
	n := rapid.IntRange(2, 4).Draw(t, "operands")
	operands := make([]string, n)
	for i := range operands {
		operands[i] = sub("bool")
	}
	return "(" + strings.Join(operands, pick("operator", " && ", " || ", " == ")) + ")"
}

// TestAgainstLibrary compares our evaluation with that of the library, which uses its
// standard functions.
func TestAgainstLibrary(t *testing.T) {
	named := map[string]*cel.Type{"string": cel.StringType, "int": cel.IntType, "bool": cel.BoolType}
	event := 0
	rate := func(count func(celexpr.Counts, int) uint64) cel.OverloadOpt {
		return cel.UnaryBinding(func(minutes ref.Val) ref.Val {
			return types.Int(count(events()[event].Counts, int(minutes.(types.Int))))
		})
	}
	options := []cel.EnvOption{
		cel.Function("rate", cel.Overload("rate", []*cel.Type{cel.IntType}, cel.IntType, rate(celexpr.Counts.Rate))),
		cel.Function("rate_all", cel.Overload("rate_all", []*cel.Type{cel.IntType}, cel.IntType, rate(celexpr.Counts.RateAll))),
	}
	for _, v := range celexpr.Variables() {
		options = append(options, cel.Variable(v.Name, named[v.Type]))
	}
	env, err := cel.NewEnv(options...)
	if err != nil {
		t.Fatal(err)
	}
	values := make([]map[string]any, len(events()))
	for i, f := range events() {
		values[i] = map[string]any{
			"workspace": f.Workspace, "source": f.Source, "kind": f.Kind, "subject": f.Subject, "principal": f.Principal,
			"on_behalf_of": f.OnBehalfOf, "credential": f.Credential, "gate": f.Gate,
			"risk": int64(f.Effect[0]), "fairness": int64(f.Effect[1]), "privacy": int64(f.Effect[2]),
			"novelty": int64(f.Effect[3]), "security": int64(f.Effect[4]),
			"hour": f.Minute / 60 % 24, "weekday": (f.Minute/1440 + 4) % 7, "minute": f.Minute % 1440,
			"declared": f.Declared, "signed": f.Signed, "first_time": f.Counts.First(),
		}
	}
	property.Check(t, func(t *rapid.T) {
		text := expression(t, "bool", 4)
		ours, err := celexpr.Compile(celexpr.Profile, text)
		if err != nil {
			if len(text) > 1000 {
				return // too long, or too expensive
			}
			t.Fatalf("%s: %v", text, err)
		}
		tree, issues := env.Compile(text)
		if issues.Err() != nil {
			t.Fatalf("%s: the library: %v", text, issues.Err())
		}
		theirs, err := env.Program(tree)
		if err != nil {
			t.Fatal(err)
		}
		for i, f := range events() {
			event = i
			got, failed := ours.Fires(&f)
			want, _, err := theirs.Eval(values[i])
			if (failed != nil) != (err != nil) || err == nil && want.Value() != got {
				t.Fatalf("%s\nfor event %d: %t, %v; the library has %v, %v", text, i, got, failed, want, err)
			}
		}
	})
}

func FuzzCompile(f *testing.F) {
	f.Add("rate(5) > 3 && kind in ['a', 'b'] || !(risk / 2 == 1)")
	f.Add("first_time ? signed : \"\\u00fc\".contains('x')")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := celexpr.Compile(celexpr.Profile, text)
		if err != nil {
			return
		}
		if c.Cost() > celexpr.MaxCost {
			t.Errorf("cost %d", c.Cost())
		}
		needs := celexpr.NeedsOf(text)
		for _, e := range events() {
			e.Counts = asked{t, needs}
			_, _ = c.Fires(&e) // an error is a valid outcome
		}
	})
}

// asked fails the test if a condition reads something that the fold would not have kept for it.
type asked struct {
	t     *testing.T
	needs celexpr.Needs
}

func (a asked) Rate(minutes int) uint64 {
	if minutes > a.needs.Window {
		a.t.Errorf("it reads %d minutes, and needs %+v", minutes, a.needs)
	}
	return 1
}

func (a asked) RateAll(minutes int) uint64 { return a.Rate(minutes) }

func (a asked) First() bool {
	if !a.needs.First {
		a.t.Error("it asks whether it is the first, and does not need it")
	}
	return true
}
