package policyfile_test

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/gates/policyfile"
)

func schema(t testing.TB) (text []byte, compiled *jsonschema.Schema) {
	t.Helper()
	text, err := policyfile.Schema()
	if err != nil {
		t.Fatal(err)
	}
	document, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	c := jsonschema.NewCompiler()
	if err := c.AddResource("policy.json", document); err != nil {
		t.Fatal(err)
	}
	compiled, err = c.Compile("policy.json")
	if err != nil {
		t.Fatal(err)
	}
	return text, compiled
}

// valid reports what an editor says of a document.
func valid(s *jsonschema.Schema, document []byte) error {
	var v any
	if err := yaml.Unmarshal(document, &v); err != nil {
		return err
	}
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	instance, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		return err
	}
	return s.Validate(instance)
}

// TestSchema keeps the published schema in step with the reader: it knows the same
// fields, takes what the reader takes, and finds what is wrong in form.
func TestSchema(t *testing.T) {
	text, s := schema(t)
	golden(t, filepath.Join("..", "..", "docs", "policy.schema.json"), text)

	for name, document := range documents(t) {
		if err := valid(s, document); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, document := range []string{
		"elevate: 0.5",
		"environment: moon",
		"environment: staging\ncolour: red",
		"environment: staging\nelevate: 1.5",
		"environment: staging\nelevate: {risk: 0.5}",
		"environment: staging\nseparation: strict",
		"environment: staging\noverrides: [{gate: a.b, at_least: permit}]",
		"environment: staging\noverrides: [{gate: a.b, zeal: 1}]",
		"environment: staging\nrules: [{branch: judicial}]",
		"environment: staging\nrules: [{id: a.b, branch: military, severity: warning, when: x}]",
		"environment: staging\nrules: [{id: nightly, branch: judicial, severity: warning, when: signed}]",
		"environment: staging\nrules: [{id: night.Work, branch: judicial, severity: warning, when: signed}]",
		"environment: staging\noverrides: [{kind: deploy, at_least: warn}]",
		"environment: staging\napprovals: [{roles: [judge]}]",
		"environment: staging\napprovals: [{roles: [king], ttl: 1h}]",
		"environment: staging\napprovals: [{roles: [], ttl: 1h}]",
		"environment: staging\napprovals: [{roles: [judge], ttl: 1 fortnight}]",
		"environment: staging\napprovals: [{roles: [judge], ttl: 1h2d}]",
		"environment: staging\napprovals: [{roles: [judge], ttl: 1h, count: 17}]",
		"environment: staging\nread_logging: [X]",
	} {
		if err := valid(s, []byte(document)); err == nil {
			t.Errorf("valid, by the schema: %s", document)
		}
		if _, err := policyfile.Parse([]byte(document)); err == nil {
			t.Errorf("taken by the reader: %s", document)
		}
	}
	// Each field that the reader names has a schema, and no other.
	for _, path := range []string{"", "overrides", "rules", "approvals"} {
		document, at := "{environment: staging, zeal: 1}", s
		if path != "" {
			document, at = "{environment: staging, "+path+": [{zeal: 1}]}", s.Properties[path].Items2020
		}
		_, err := policyfile.Parse([]byte(document))
		_, list, found := strings.Cut(strings.Split(err.Error(), "\n")[0], "want one of ")
		known := strings.Split(list, ", ")
		if !found || len(known) != len(at.Properties) {
			t.Errorf("%q: the reader knows %v, the schema %d fields", path, known, len(at.Properties))
		}
		for _, name := range known {
			if at.Properties[name] == nil {
				t.Errorf("%q: the schema lacks %s", path, name)
			}
		}
	}
}
