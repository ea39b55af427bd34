package api_test

import (
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// filterWith returns a filter that sets one field.
func filterWith(t *testing.T, field api.FilterField) (f chain.Filter) {
	t.Helper()
	switch v := field.Value(&f).(type) {
	case *string:
		*v = "some.text"
	case *int64:
		*v = 1e18
	case *chain.Decision:
		*v = chain.Warn
	case api.FilterSequence:
		*v.Sequence = 7
		*v.IsSet = true
	default:
		t.Fatalf("%s has the new type %T: add a case for it wherever there is one for FilterSequence", field.Name, v)
	}
	return f
}

// TestFilterFieldsAreComplete checks that chain.Filter, the protobuf message and the descriptions have the same fields.
func TestFilterFieldsAreComplete(t *testing.T) {
	message := new(exonodev1.Filter).ProtoReflect().Descriptor().Fields()
	if described := len(api.FilterFields()); described != message.Len() {
		t.Errorf("the message Filter has %d fields, but api/filterfields.go describes %d", message.Len(), described)
	}
	descriptions := map[string]int{}
	for _, field := range api.FilterFields() {
		if message.ByName(protoreflect.Name(field.Name)) == nil {
			t.Fatalf("add %s to the message Filter in api/exonode/v1/exonode.proto, and run make generate", field.Name)
		}
		want := filterWith(t, field)
		for member, value := range reflect.ValueOf(want).Fields() {
			if !value.IsZero() {
				descriptions[member.Name]++
			}
		}
		if got, err := api.FilterFromProto(api.FilterToProto(want)); got != want || err != nil {
			t.Errorf("%s: %+v became %+v, %v", field.Name, want, got, err)
		}
		if got := api.Selection(want, 0, 0); len(got) != 1 || got[field.Name] == "" {
			t.Errorf("%s: the parameters are %v", field.Name, got)
		}
	}
	for member := range reflect.TypeFor[chain.Filter]().Fields() {
		if n := descriptions[member.Name]; n != 1 {
			t.Errorf("api/filterfields.go describes Filter.%s %d times, want once", member.Name, n)
		}
	}
}

// TestOldNodesAreNoticed checks that no node can ignore a field of a filter unnoticed.
func TestOldNodesAreNoticed(t *testing.T) {
	// These lists are those of released nodes, so they never grow.
	first := []string{"workspace", "kind", "source", "principal", "time_from", "time_to"}
	second := []string{"subject", "verdict", "id_prefix", "event_time_from", "event_time_to", "cause", "text", "where"}
	for _, field := range api.FilterFields() {
		f := filterWith(t, field)
		if got, want := api.Searches(&f), !slices.Contains(first, field.Name); got != want {
			t.Errorf("%s: Searches = %v, want %v", field.Name, got, want)
		}
		if field.Name == "person" || field.Name == "others" { // no header shows that they were ignored
			continue
		}
		want := field.Name
		if slices.Contains(first, field.Name) || slices.Contains(second, field.Name) {
			want = ""
		}
		// No entry has the filter's value, and no time is that late or early.
		early := api.IgnoredFilter(&f, &chain.Header{Time: 1})
		late := api.IgnoredFilter(&f, &chain.Header{Time: 2e18})
		if got := max(early, late); got != want {
			t.Errorf("%s: IgnoredFilter = %q, want %q: test the field in Filter.Match", field.Name, got, want)
		}
	}
}

func TestMatchingEntryIsNotSuspect(t *testing.T) {
	// A node changes the kind "Order Paid" to its entries' form, so a client can't compare kinds.
	f := chain.Filter{Actor: "u7", Kind: "Order Paid"}
	h := chain.Header{Kind: "order.paid", Extensions: []chain.Extension{{Name: chain.ActorExtension, Value: "u7"}}}
	if got := api.IgnoredFilter(&f, &h); got != "" {
		t.Errorf("the node seems to have ignored %s", got)
	}
}

// TestFilterFieldsAreDocumented checks the places that name each field in their own words.
func TestFilterFieldsAreDocumented(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile("../" + path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	section := func(path, from, to string) string {
		_, text, _ := strings.Cut(read(path), from)
		text, _, _ = strings.Cut(text, to)
		return text
	}
	manual := section("docs/API.md", "| filter | matches entries |", "\n\n")
	python := strings.FieldsFunc(section("python/exonode/_client.py", "filters: workspace", `"""`), func(r rune) bool {
		return r != '_' && (r < 'a' || r > 'z')
	})
	console := read("node/server/console/ui/views/events-filter.js")
	openAPI := read("node/server/openapi.yaml")
	routes := strings.Count(openAPI, "parameters/FilterSubject'")

	for _, field := range api.FilterFields() {
		if !strings.Contains(manual, "`"+field.Name+"`") {
			t.Errorf("add %s to the table of filters in docs/API.md", field.Name)
		}
		if field.Name != "workspace" && !slices.Contains(python, field.Name) {
			t.Errorf("add %s to the description of list in python/exonode/_client.py", field.Name)
		}
		if !strings.Contains(console, `{ name: "`+field.Name+`"`) {
			t.Errorf("add %s to the fields in node/server/console/ui/views/events-filter.js", field.Name)
		}
		component := "Filter"
		for word := range strings.SplitSeq(field.Name, "_") {
			component += strings.ToUpper(word[:1]) + word[1:]
		}
		if n := strings.Count(openAPI, "parameters/"+component+"'"); n < max(routes, 1) {
			t.Errorf("define the parameter %s in node/server/openapi.yaml, and refer to it from the %d routes that have FilterSubject", component, routes)
		}
	}
}
