package server_test

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/cloudevents"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
)

// bodies is server.Bodies for exported types. Types that are only members of others need no entry.
var bodies = map[string]any{
	"Call":                api.Call{},
	"ErasureConfirmation": api.ErasureConfirmation{},
	"ErasureList":         api.ErasureList{},
	"Erasure":             api.Erasure{},
	"ErasureRequest":      api.ErasureRequest{},
	"CallPermit":          api.CallPermit{},
	"CallReport":          api.CallReport{},
	"CallReported":        api.CallReported{},
	"DebugRequest":        api.DebugRequest{},
	"HookList":            api.HookList{},
	"Lab":                 chaos.Live{},
	"LabAction":           api.LabAction{},
	"LabSwitch":           api.LabProbes{},
	"BackupReport":        api.BackupReport{},
	"BackupFindings":      api.BackupFindings{},
	"BackupSeries":        api.BackupSeries{},
	"BackupVerification":  api.BackupVerification{},
	"LogLevelRequest":     api.LogLevelRequest{},
	"NodeKeyRequest":      api.NodeKeyRequest{},
	"NodeKeyResponse":     api.NodeKeyResponse{},
	"SecretRequest":       api.SecretRequest{},
	"SecretResponse":      api.SecretResponse{},
	"Status":              nodeapi.Status{},

	"Deletion":        api.Deletion{},
	"DeletionRequest": api.DeletionRequest{},
	"EntryRetention":  api.EntryRetention{},
	"RetainDraft":     api.RetainDraft{},
	"RetainRequest":   api.RetainRequest{},
	"Retention":       api.Retention{},
}

// typeChecker compares Go types with schemas.
type typeChecker struct {
	*testing.T
	// requests are the schemas of requests, whose required members the Go type doesn't show.
	requests map[string]bool
	checked  map[string]bool
}

// checkTypes compares each schema of an object with its Go type.
func checkTypes(t *testing.T, file part) {
	c, schemas := typeChecker{t, make(map[string]bool), make(map[string]bool)}, file.at("components", "schemas")
	for _, item := range file.at("paths").parts() {
		schema := item.at("post", "requestBody", "content", "application/json", "schema")
		c.requests[schema.pointer], c.requests[schema.at("items").pointer] = true, true
	}
	c.requests[schemas.at("LostRange").pointer] = true // it is a part of one
	for _, list := range []map[string]any{bodies, server.Bodies} {
		for name, value := range list {
			c.check(reflect.TypeOf(value), schemas.at(name))
		}
	}
	for _, schema := range schemas.parts() {
		name := path.Base(schema.pointer)
		// Other standards define these, and Ack, Submitted and PlainEvent are checked below.
		foreign := name == "CloudEvent" || name == "PlainEvent" || name == "WatchEvent" || name == "Ack" || name == "Submitted" || strings.HasPrefix(name, "Otlp")
		if schema.at("properties").value != nil && !c.checked[schema.pointer] && !foreign {
			t.Errorf("the schema %s has no Go type: add it to bodies", name)
		}
	}
	for _, member := range schemas.at("PlainEvent", "properties").names() {
		value := map[string]string{"causes": "[1]", "extensions": "{}", "priority": "1", "schema_version": "1", "effect": "{}", "time": "null"}[member]
		text := `{"` + member + `":` + cmp.Or(value, `"YWJj"`) + `}`
		if _, err := cloudevents.DecodeLine([]byte(text), cloudevents.LineOptions{Kind: "a.b"}); err != nil {
			t.Errorf("PlainEvent has %s, but: %v", member, err)
		}
	}
	ack, result := schemas.at("Ack", "properties").names(), schemas.at("Result", "properties").names()
	if !slices.Equal(ack, slices.DeleteFunc(result, func(name string) bool { return name == "error" })) {
		t.Error("the schema Ack must have the members of Result, except error")
	}
	if got := schemas.at("Submitted", "properties").names(); !slices.Equal(got, slices.Sorted(slices.Values(append(ack, "results")))) {
		t.Error("the schema Submitted must have the members of Ack and Batch")
	}
	if got, want := schemas.at("Error", "properties", "code", "enum").texts(), api.Codes(); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the schema Error has the codes %s, want %s", got, want)
	}
}

func (c typeChecker) check(typ reflect.Type, schema part) {
	if schema.value == nil {
		c.Errorf("add %s to node/server/openapi.yaml, for %s", schema.pointer, typ)
		return
	}
	for typ.Kind() == reflect.Pointer {
		typ = typ.Elem()
	}
	var want string
	switch kind := typ.Kind(); {
	case typ == reflect.TypeFor[json.RawMessage](), kind == reflect.Interface:
		return
	case typ == reflect.TypeFor[json.Number](), kind == reflect.Float64:
		want = "number"
	case typ.Implements(reflect.TypeFor[encoding.TextMarshaler]()), typ == reflect.TypeFor[[]byte](), kind == reflect.String:
		want = "string"
	case kind == reflect.Bool:
		want = "boolean"
	case reflect.Int <= kind && kind <= reflect.Uint64:
		want = "integer"
	case kind == reflect.Slice:
		want = "array"
		c.check(typ.Elem(), schema.at("items"))
	case kind == reflect.Map:
		want = "object"
		values := schema.at("patternProperties", "^")
		if values.value == nil {
			values = schema.at("additionalProperties")
		}
		c.check(typ.Elem(), values)
	case kind == reflect.Struct:
		want = "object"
		c.checkMembers(typ, schema)
	}
	if got := schema.at("type").texts(); !slices.Contains(got, want) {
		c.Errorf("%s has the type %q, but %s is %q", schema.pointer, got, typ, want)
	}
}

func (c typeChecker) checkMembers(typ reflect.Type, schema part) {
	c.checked[schema.pointer] = true
	var names, always []string
	if typ == reflect.TypeFor[nodeapi.Head]() { // it encodes itself
		names, always = membersOf(c.T, nodeapi.Head{Head: chain.Head{Size: 1}}), membersOf(c.T, nodeapi.Head{})
	} else {
		for _, f := range reflect.VisibleFields(typ) {
			name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
			if name == "-" || !f.IsExported() || f.Anonymous && name == "" {
				continue
			}
			name = cmp.Or(name, f.Name)
			names = append(names, name)
			if !strings.Contains(options, "omit") {
				always = append(always, name)
			}
			c.check(f.Type, schema.at("properties", name))
		}
	}
	slices.Sort(names)
	if got := schema.at("properties").names(); !slices.Equal(got, names) {
		c.Errorf("%s has the members %q, but %s has %q", schema.pointer, got, typ, names)
	}
	slices.Sort(always)
	if got := slices.Sorted(slices.Values(schema.at("required").texts())); !slices.Equal(got, always) && !c.requests[schema.pointer] {
		c.Errorf("%s requires %q, but %s always has %q", schema.pointer, got, typ, always)
	}
}

// membersOf returns the names in a value's JSON.
func membersOf(t *testing.T, value any) []string {
	var members map[string]any
	text, err := json.Marshal(value)
	if err == nil {
		err = json.Unmarshal(text, &members)
	}
	if err != nil {
		t.Fatal(err)
	}
	return slices.Collect(maps.Keys(members))
}
