package catalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// TestCheckerAgrees checks that counting steps doesn't change the result of a validation.
func TestCheckerAgrees(t *testing.T) {
	values := []string{
		`null`, `true`, `0`, `-0`, `1`, `1.0`, `1e0`, `10e-1`, `2.5`, `-3`, `1e300`, `""`, `"a"`, `"ab"`, `"2020-01-01"`, `[]`, `{}`,
		`[1,1.0]`, `[1,2]`, `["a","a\u0004b"]`, `[[1],[1.0]]`, `[{"a":1,"b":2},{"b":2.0,"a":1}]`, `[null,false,0,""]`, `[[],{}]`,
		`{"a":1}`, `{"a":"a","b":[1]}`, `{"a":{"a":{"a":1}}}`, `{"a":{"a":{"a":"x"}}}`, `{"b":1,"c":2}`, `{"kind":"x","x":1}`, `{"kind":"y","x":1}`,
		`[` + strings.Repeat(`1,`, 30) + `1]`, `["x",` + strings.Repeat(`"a",`, 30) + `1]`,
	}
	for _, schema := range []string{
		`{"enum":[1,"a",null,[1],{"a":1}]}`, `{"const":1}`, `{"const":{"a":1}}`, `{"const":1,"enum":[1,2]}`, `{"const":1,"enum":[2]}`, `{"enum":[]}`,
		`{"uniqueItems":true}`, `{"uniqueItems":true,"items":{"type":"number"}}`, `{"type":["integer","object"]}`,
		`{"minimum":1,"multipleOf":0.5}`, `{"exclusiveMaximum":2}`, `{"minLength":2}`, `{"pattern":"^a+$"}`, `{"format":"date"}`,
		`{"$schema":"http://json-schema.org/draft-07/schema#","format":"date"}`,
		`{"$schema":"http://json-schema.org/draft-07/schema#","definitions":{"n":{"type":"number"}},"properties":{"a":{"$ref":"#/definitions/n","const":7}}}`,
		`{"$schema":"http://json-schema.org/draft-04/schema#","maximum":2,"exclusiveMaximum":true,"enum":[1,2]}`,
		`{"properties":{"a":{"$ref":"#"}},"patternProperties":{"^b":{"type":"array"}},"additionalProperties":false}`,
		`{"propertyNames":{"enum":["a"]}}`, `{"required":["a"],"minProperties":2}`, `{"dependentRequired":{"b":["c"]},"dependentSchemas":{"kind":{"required":["y"]}}}`,
		`{"anyOf":[{"const":1},{"type":"string"}]}`, `{"oneOf":[{"type":"number"},{"minimum":1}]}`, `{"not":{"enum":[1]}}`, `{"allOf":[{"enum":[1,2]},{"enum":[1,3]}]}`,
		`{"if":{"properties":{"kind":{"const":"x"}},"required":["kind"]},"then":{"required":["x"]},"else":false}`,
		`{"contains":{"const":1},"maxContains":1}`, `{"prefixItems":[{"const":"x"}],"items":{"enum":["a"]}}`, `{"prefixItems":[{}],"unevaluatedItems":false}`,
		`{"allOf":[{"properties":{"a":{}}}],"unevaluatedProperties":{"const":2}}`,
		`{"$id":"http://x.example/tree","$dynamicAnchor":"node","properties":{"a":{"$dynamicRef":"#node"}},"type":["object","integer"]}`,
		`{"$id":"http://x.example/strict","$ref":"http://x.example/tree","$dynamicAnchor":"node","unevaluatedProperties":false,"$defs":{"t":{"$id":"http://x.example/tree","$dynamicAnchor":"node","properties":{"a":{"$dynamicRef":"#node"}}}}}`,
		`{"$ref":"https://json-schema.org/draft/2020-12/schema"}`,
	} {
		c, tooMuch, err := compileSchema([]byte(schema))
		if err != nil || tooMuch != nil {
			t.Errorf("%s: %v, %v", schema, err, tooMuch)
			continue
		}
		plain := jsonschema.NewCompiler()
		doc, err := decode([]byte(schema))
		if err != nil {
			t.Fatal(err)
		}
		if err := plain.AddResource("exonode:///schema.json", doc); err != nil {
			t.Fatal(err)
		}
		want := plain.MustCompile("exonode:///schema.json")
		for _, text := range values {
			v, err := decode([]byte(text))
			if err != nil {
				t.Fatal(err)
			}
			if got, want := c.validate(v, len(text)), want.Validate(v); (got == nil) != (want == nil) {
				t.Errorf("%s of %s: %v, want %v", schema, text, got, want)
			}
		}
	}
}

// tree returns a schema whose references double the work at each of n levels. level is a format
// string for the schema of one level; its argument is a reference to the next level.
func tree(n int, level string) []byte {
	defs := map[string]json.RawMessage{fmt.Sprint("d", n): json.RawMessage(`{"type":"object"}`)}
	for i := range n {
		next := fmt.Sprintf(`{"$ref":"#/$defs/d%d"}`, i+1)
		defs[fmt.Sprint("d", i)] = json.RawMessage(fmt.Sprintf(level, next))
	}
	text, err := json.Marshal(map[string]any{"$defs": defs, "$ref": "#/$defs/d0"})
	if err != nil {
		panic(err)
	}
	return text
}

// TestWorkIsBounded checks that validation fails early if it would take too long.
func TestWorkIsBounded(t *testing.T) {
	nested := strings.Repeat(`{"a":`, 60) + "1" + strings.Repeat("}", 60)
	// All of these have the same hash in the validator's own uniqueItems.
	alike := new(strings.Builder)
	for i := range 1 << 13 {
		alike.WriteString(`,["a`)
		for bit := range 13 {
			alike.WriteString([]string{`","`, `\u0004`}[i>>bit&1])
		}
		alike.WriteString(`"]`)
	}
	items := 1 << 17
	if testing.Short() {
		items = 1 << 12
	}
	var enum []string
	for i := range 8000 {
		enum = append(enum, fmt.Sprint(i))
	}
	for name, test := range map[string]struct {
		schema   []byte
		payload  string
		register bool // whether CheckRegister accepts the schema
		fits     bool // whether the payload is valid; otherwise errWork
	}{
		"references":        {tree(40, `{"allOf":[%[1]s,%[1]s]}`), `{"a":1}`, false, false},
		"alternatives":      {tree(40, `{"anyOf":[{"not":%[1]s},%[1]s]}`), `{"a":1}`, false, false},
		"by the level":      {[]byte(`{"properties":{"a":{"allOf":[{"$ref":"#"},{"$ref":"#"}]}}}`), nested, true, false},
		"by two properties": {[]byte(`{"patternProperties":{"a":{"$ref":"#"},"a|b":{"$ref":"#"}}}`), nested, true, false},
		"pattern":           {[]byte(`{"pattern":"((a|b){1,10}c?){1,90}$"}`), `"` + strings.Repeat("ab", 1<<19) + `"`, true, false},
		"patterns":          {[]byte(`{"allOf":[` + strings.Repeat(`{"pattern":"([ab]?c?d?e?f?g?h?){1000}"},`, 30) + `{}]}`), `"a"`, false, false},
		"enum":              {[]byte(`{"items":{"enum":[` + strings.Join(enum, ",") + `]}}`), "[" + strings.Repeat("7999,", items) + "1]", true, true},
		"unique items":      {[]byte(`{"uniqueItems":true}`), "[" + alike.String()[1:] + "]", true, true},
		"hashes": {
			[]byte(`{"items":{"pattern":"^([0-9a-f]{32}|[0-9a-f]{40}|[0-9a-f]{64}|[0-9a-f]{128})$"}}`),
			"[" + strings.Repeat(`"`+strings.Repeat("a", 64)+`",`, 1<<13) + `"` + strings.Repeat("a", 32) + `"]`, true, true,
		},
		"numbers": {[]byte(`{"items":{"multipleOf":3}}`), "[" + strings.Repeat("9e999,", items) + "9]", true, false},
	} {
		t.Run(name, func(t *testing.T) {
			err := Set{}.CheckRegister("a.b", "", test.schema)
			if (err == nil) != test.register {
				t.Errorf("CheckRegister: %v", err)
			}
			// An older chain may already contain the schema.
			s, err := Set{}.Register("a.b", "", test.schema)
			if err != nil {
				t.Fatal(err)
			}
			err = s.Validate("a.b", "", []byte(test.payload))
			if f, ok := errors.AsType[*FieldError](err); test.fits != (err == nil) || !test.fits && (!ok || !f.Undecided()) {
				t.Errorf("Validate: %.200v", err)
			} else {
				t.Logf("%.200v", err)
			}
		})
	}
}
