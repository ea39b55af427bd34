package server_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// part is a value in the OpenAPI file.
type part struct {
	root, value any
	// pointer is its JSON pointer.
	pointer string
}

// at returns a part below p. It follows references, also at the end.
func (p part) at(names ...string) part {
	for _, name := range names {
		p.pointer += "/" + strings.ReplaceAll(name, "/", "~1")
		switch v := p.value.(type) {
		case map[string]any:
			p.value = v[name]
		case []any:
			p.value = v[slices.Index(part{value: v}.names(), name)]
		default:
			p.value = nil
		}
		if object, ok := p.value.(map[string]any); ok && object["$ref"] != nil {
			p = part{root: p.root, value: p.root}.at(strings.Split(object["$ref"].(string), "/")[1:]...)
		}
	}
	return p
}

// names returns the sorted names of an object, or the indexes of a list.
func (p part) names() (names []string) {
	switch v := p.value.(type) {
	case map[string]any:
		return slices.Sorted(maps.Keys(v))
	case []any:
		for i := range v {
			names = append(names, fmt.Sprint(i))
		}
	}
	return names
}

// parts returns the values of an object or a list.
func (p part) parts() (parts []part) {
	for _, name := range p.names() {
		parts = append(parts, p.at(name))
	}
	return parts
}

// texts returns a text, or those of a list.
func (p part) texts() (texts []string) {
	if text, ok := p.value.(string); ok {
		return []string{text}
	}
	for _, element := range p.parts() {
		texts = append(texts, element.texts()...)
	}
	return texts
}

// validator returns a function that checks a value against a schema in the file.
func validator(t *testing.T, file part) func(schema part, value any) {
	c := jsonschema.NewCompiler()
	c.AssertFormat()
	c.AssertContent()
	if err := c.AddResource("urn:openapi", file.root); err != nil {
		t.Fatal(err)
	}
	return func(schema part, value any) {
		t.Helper()
		compiled, err := c.Compile("urn:openapi#" + strings.NewReplacer("{", "%7B", "}", "%7D").Replace(schema.pointer))
		if err == nil {
			err = compiled.Validate(value)
		}
		if err != nil {
			t.Errorf("%s: %v", schema.pointer, err)
		}
	}
}

// TestOpenAPI compares openapi.yaml with the code.
func TestOpenAPI(t *testing.T) {
	r := start(t, func(c *server.Config) { c.Access = new(guard) })
	res, text := r.do(t, http.MethodGet, "/openapi.json", nil, nil)
	root, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
	if err != nil || res.StatusCode != http.StatusOK || res.Header.Get("Content-Type") != "application/json" {
		t.Fatalf("without a token: %s, %v: %.200s", res.Status, err, text)
	}
	file := part{root: root, value: root}
	operations := make(map[string]part)
	for _, path := range file.at("paths").names() {
		for _, method := range file.at("paths", path).names() {
			if method != "parameters" {
				operations[strings.ToUpper(method)+" "+path] = file.at("paths", path, method)
			}
		}
	}
	s, err := server.New(server.Config{Node: servertest.New(), Lab: make(notingLab, 2)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	t.Run("routes", func(t *testing.T) { checkRoutes(t, s, operations) })
	t.Run("parameters", func(t *testing.T) { checkParameters(t, s.Handler(), operations) })
	t.Run("empty filters", func(t *testing.T) { checkEmptyFilters(t, s.Handler(), operations) })
	t.Run("types", func(t *testing.T) { checkTypes(t, file) })
	t.Run("examples", func(t *testing.T) { checkExamples(t, file, validator(t, file)) })
	t.Run("watch", func(t *testing.T) { checkWatch(t, operations["GET /v1/watch"], validator(t, file)) })
	t.Run("upgrade", func(t *testing.T) { checkUpgrade(t, operations["POST /v1/append"], validator(t, file)) })
	t.Run("yaml", func(t *testing.T) {
		_, source := r.do(t, http.MethodGet, "/openapi.yaml", nil, nil)
		var fromYAML, want, got any
		if err := yaml.Unmarshal([]byte(source), &fromYAML); err != nil {
			t.Fatal(err)
		}
		converted, err := json.Marshal(fromYAML)
		if err != nil || json.Unmarshal(converted, &want) != nil || json.Unmarshal([]byte(text), &got) != nil {
			t.Fatalf("not JSON: %v", err)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the two forms differ (-YAML +JSON):\n%s", diff)
		}
	})
}

func checkRoutes(t *testing.T, s *server.Server, operations map[string]part) {
	// These routes are public in needs, but identify their callers themselves.
	identify := []string{"POST /v1/append", "GET /v1/hooks/{name}", "POST /v1/hooks/{name}"}
	guarded, public := s.Patterns()
	rest, ids := maps.Clone(operations), make(map[any]bool)
	for _, pattern := range append(guarded, public...) {
		if !strings.Contains(pattern, " ") {
			continue // RPCs have no method
		}
		name := strings.Replace(pattern, "/tile/", "/tile/{level}/{index}", 1)
		op, ok := rest[name]
		delete(rest, name)
		if !ok {
			t.Errorf("add the route %s to node/server/openapi.yaml", name)
			continue
		}
		security := op.at("security")
		if none := security.value != nil && security.names() == nil; none != (server.Public(pattern) && !slices.Contains(identify, pattern)) {
			t.Errorf("%s: exactly the public routes must have `security: []`", name)
		} else if responses := op.at("responses"); !none && !server.Public(pattern) && responses.at("401").value == nil && responses.at("4XX").value == nil {
			t.Errorf("%s lacks the response 401", name)
		}
		id := op.at("operationId").value
		if id == nil || ids[id] {
			t.Errorf("%s needs an operationId of its own", name)
		}
		ids[id] = true
	}
	for name := range rest {
		t.Errorf("node/server/openapi.yaml has the route %s, which is not served", name)
	}
}

// inSource returns the first group of each match in the source of the package and its parts.
func inSource(t *testing.T, pattern string) (found []string) {
	own, _ := filepath.Glob("*.go") // the patterns are valid
	parts, _ := filepath.Glob("internal/*/*.go")
	re := regexp.MustCompile(pattern)
	for _, name := range slices.Concat(own, parts) {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(name, "_test.go") {
			for _, match := range re.FindAllSubmatch(source, -1) {
				found = append(found, string(match[1]))
			}
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// checkParameters offers each route every word that the source quotes, as a query parameter. A route names the first
// unknown parameter in alphabetical order, so it knows a word if it complains about "~".
func checkParameters(t *testing.T, h http.Handler, operations map[string]part) {
	words := inSource(t, `"([a-z][a-z_-]*)"`)
	var others []string // of the routes that ignore unknown parameters
	for name, op := range operations {
		method, path, _ := strings.Cut(name, " ")
		path = regexp.MustCompile(`\{\w+\}`).ReplaceAllString(path, "1")
		knows := func(word string) bool {
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), method, path+"?~=&"+word, nil)
			r.Header.Set("Content-Type", "application/json")
			h.ServeHTTP(w, r)
			return strings.Contains(w.Body.String(), "query parameter ~ is unknown")
		}
		var described []string
		for _, p := range op.at("parameters").parts() {
			if p.at("in").value == "query" {
				described = append(described, p.at("name").texts()...)
			}
		}
		if !knows("") {
			others = append(others, described...)
			continue
		}
		slices.Sort(described)
		if read := slices.DeleteFunc(slices.Clone(words), func(word string) bool { return !knows(word + "=") }); !slices.Equal(read, described) {
			t.Errorf("%s reads the query parameters %q, but node/server/openapi.yaml has %q", name, read, described)
		}
	}
	slices.Sort(others)
	if read := inSource(t, `URL\.Query\(\)(?:\.Get\("(\w+)"\))?`); !slices.Equal(read, others) {
		t.Errorf("routes without query.FromRequest read the query parameters %q, but node/server/openapi.yaml has %q", read, others)
	}
}

// checkExamples checks that each reference below p has a target, and that each example fits its schema.
func checkExamples(t *testing.T, p part, validate func(part, any)) {
	for _, name := range p.names() {
		switch child := p.at(name); {
		case !strings.HasPrefix(child.pointer, p.pointer+"/"): // its target is visited elsewhere
			if child.value == nil {
				t.Errorf("%s refers to %s, which doesn't exist", p.pointer, child.pointer)
			}
		case name == "example":
			validate(p.at("schema"), child.value)
		case name == "examples" && !strings.HasSuffix(p.pointer, "/properties"):
			for _, example := range child.parts() {
				validate(p, example.value)
			}
		default:
			checkExamples(t, child, validate)
		}
	}
}

// checkWatch checks the events of a stream: entries, an ID without data, and the error with which it ends.
func checkWatch(t *testing.T, op part, validate func(part, any)) {
	r := start(t, nil)
	fill(t, r, 0, 2)
	res, err := r.http.Get(r.url + "/v1/watch?from=1")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	schema := op.at("responses", fmt.Sprint(res.StatusCode), "content", res.Header.Get("Content-Type"), "schema")
	stopped := make(chan error, 1)
	event, data := make(map[string]any), 0
	for lines := bufio.NewScanner(res.Body); lines.Scan(); {
		if name, value, _ := strings.Cut(lines.Text(), ": "); name != "" {
			event[name] = value
			if schema.at("properties", name).value == nil {
				t.Errorf("%s lacks the field %s", schema.pointer, name)
			}
		} else if lines.Text() == "" {
			validate(schema, event)
			if event["data"] != nil {
				if data++; data == 2 {
					go func() { stopped <- r.stop() }()
				}
			}
			clear(event)
		}
	}
	if data != 3 {
		t.Fatalf("got %d events with data, want two entries and an error", data)
	}
	if err := <-stopped; err != nil {
		t.Error(err)
	}
}

// checkUpgrade asks for the upgrade with and without the header Connection.
func checkUpgrade(t *testing.T, op part, validate func(part, any)) {
	r := start(t, nil)
	r.http = &http.Client{Transport: new(http.Transport)} // HTTP/1.1
	for connection, status := range map[string]int{"keep-alive, Upgrade": http.StatusSwitchingProtocols, "close": http.StatusBadRequest} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, r.url+"/v1/append", nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Connection", connection)
		for _, p := range op.at("parameters").parts() {
			req.Header[p.at("name").texts()[0]] = p.at("schema", "enum").texts()
		}
		res, err := r.http.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		response := op.at("responses", fmt.Sprint(status))
		switch {
		case res.StatusCode != status:
			t.Errorf("Connection: %s: got %s, want %d", connection, res.Status, status)
		case status == http.StatusSwitchingProtocols:
			validate(response.at("headers", "Upgrade", "schema"), res.Header.Get("Upgrade"))
		default:
			refusal, _ := jsonschema.UnmarshalJSON(res.Body) // nil doesn't fit the schema
			validate(response.at("content", res.Header.Get("Content-Type"), "schema"), refusal)
		}
		res.Body.Close()
	}
}
