package catalog

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"

	"github.com/exonode/exonode/internal/text/jsonscan"
)

// lazySchema compiles a registered schema when it validates the first payload. Registration can't
// compile it: the state machine registers kinds, and its result must not depend on the compiler.
type lazySchema struct {
	once  sync.Once
	first *checker
	err   error
	busy  atomic.Bool // first is in use
	// more holds checkers for concurrent validations.
	more sync.Pool
}

// validate validates a value that was decoded from size bytes.
func (l *lazySchema) validate(value any, size int) error {
	if l.busy.CompareAndSwap(false, true) {
		defer l.busy.Store(false)
		return l.first.validate(value, size)
	}
	c := l.more.Get().(*checker)
	defer l.more.Put(c)
	return c.validate(value, size)
}

// validate checks a payload against the registered schema.
func (a *addition) validate(contentType string, payload []byte) error {
	if len(bytes.Trim(a.Schema, "{} \t\r\n")) == 0 { // {} is the schema of a kind that was registered without one
		return ValidateAny(a.Kind, contentType, payload)
	}
	k := Kind{Name: a.Kind}
	if err := k.checkText(contentType, payload); err != nil {
		return err
	}
	a.compiled.once.Do(func() {
		// An older release may have registered a schema that can take too many steps. Use it
		// anyway, since most payloads take few.
		a.compiled.first, _, a.compiled.err = compileSchema(a.Schema)
		a.compiled.more.New = func() any {
			c, _, _ := compileSchema(a.Schema) // no error: the schema compiled above
			return c
		}
	})
	if err := a.compiled.err; err != nil {
		return &FieldError{Kind: a.Kind, Want: wantCompiled, Got: err.Error()}
	}
	value, err := decode(payload)
	if err != nil {
		return &FieldError{Kind: a.Kind, Want: "well-formed JSON", Got: err.Error()}
	}
	if err := a.compiled.validate(value, len(payload)); err != nil {
		if errors.Is(err, errFaults) {
			return &FieldError{Kind: a.Kind, Want: "a payload that fits the schema", Got: err.Error()}
		}
		ve, ok := errors.AsType[*jsonschema.ValidationError](err)
		if !ok {
			return &FieldError{Kind: a.Kind, Want: wantQuick, Got: err.Error()}
		}
		return schemaError(a.Kind, ve)
	}
	return nil
}

// noRemote rejects references to other documents.
type noRemote struct{}

func (noRemote) Load(string) (any, error) {
	return nil, errors.New("references to other documents are not allowed")
}

// compileSchema compiles a JSON Schema, which must be one self-contained JSON object. The default
// dialect is draft 2020-12. tooMuch is an error if a single value can take too many steps.
func compileSchema(text []byte) (c *checker, tooMuch, err error) {
	if !utf8.Valid(text) {
		return nil, nil, errors.New("not UTF-8")
	}
	doc, err := decode(text)
	if err != nil {
		return nil, nil, err
	}
	if _, ok := doc.(map[string]any); !ok {
		return nil, nil, errors.New("not a JSON object")
	}
	const name, opposite = "exonode:///schema.json", "exonode:///opposite.json"
	m := &meter{left: math.MaxInt}
	compiler := jsonschema.NewCompiler()
	compiler.DefaultDraft(jsonschema.Draft2020)
	compiler.UseLoader(noRemote{})
	compiler.UseRegexpEngine((&patterns{left: MaxPatterns}).compile(m))
	if err := compiler.AddResource(name, doc); err != nil {
		return nil, nil, fmt.Errorf("read: %w", err)
	}
	schema, err := compiler.Compile(name)
	if _, ok := errors.AsType[*jsonschema.SchemaValidationError](err); ok {
		// The library lists the mistake last, below the schemas that contain it.
		lines := strings.Split(err.Error(), "\n")
		return nil, nil, errors.New("a mistake " + strings.TrimLeft(lines[len(lines)-1], " -"))
	}
	if err != nil {
		return nil, nil, fmt.Errorf("compile: %w", err)
	}
	if err := compiler.AddResource(opposite, map[string]any{"not": map[string]any{"$ref": name}}); err != nil {
		return nil, nil, fmt.Errorf("read: %w", err)
	}
	refuses, err := compiler.Compile(opposite)
	if err != nil {
		return nil, nil, fmt.Errorf("compile: %w", err)
	}
	roots := []*jsonschema.Schema{schema}
	for _, pointer := range dynamicAnchors(nil, "#", doc) {
		// If this fails, the anchor isn't in a schema, and no reference can find it.
		if s, err := compiler.Compile(name + pointer); err == nil {
			roots = append(roots, s)
		}
	}
	tooMuch = m.install(roots)
	return &checker{schema, refuses, m}, tooMuch, nil
}

// dynamicAnchors appends the JSON pointers of all objects with a $dynamicAnchor. Such a schema
// can apply without a reference that names its pointer.
func dynamicAnchors(found []string, at string, doc any) []string {
	switch doc := doc.(type) {
	case map[string]any:
		if _, ok := doc["$dynamicAnchor"]; ok {
			found = append(found, at)
		}
		for name, v := range doc {
			token := strings.NewReplacer("~", "~0", "/", "~1").Replace(name)
			found = dynamicAnchors(found, at+"/"+url.PathEscape(token), v)
		}
	case []any:
		for i, v := range doc {
			found = dynamicAnchors(found, at+"/"+strconv.Itoa(i), v)
		}
	}
	return found
}

// schemaError returns an error for the first field that doesn't fit. It sorts the validator's
// findings, since their order varies.
func schemaError(name string, err *jsonschema.ValidationError) *FieldError {
	var found []*FieldError
	var walk func(e *jsonschema.ValidationError)
	walk = func(e *jsonschema.ValidationError) {
		if len(e.Causes) == 0 {
			found = append(found, leafError(name, e))
		}
		for _, c := range e.Causes {
			walk(c)
		}
	}
	walk(err)
	return slices.MinFunc(found, func(a, b *FieldError) int {
		return cmp.Or(strings.Compare(a.Field, b.Field), strings.Compare(a.Want, b.Want), strings.Compare(a.Got, b.Got))
	})
}

func leafError(name string, e *jsonschema.ValidationError) *FieldError {
	path := slices.Clone(e.InstanceLocation)
	fe := &FieldError{Kind: name, Want: "a value that fits " + strings.Join(e.ErrorKind.KeywordPath(), "/"), Got: "another"}
	switch k := e.ErrorKind.(type) {
	case *kind.Type:
		fe.Want = strings.Join(slices.Sorted(slices.Values(k.Want)), " or ")
		fe.Got = k.Got
	case *kind.Required:
		missing := slices.Sorted(slices.Values(k.Missing))
		path = append(path, missing[0])
		fe.Want = wantValue
		fe.Got = nothing(missing[1:])
	case *kind.DependentRequired:
		path = append(path, slices.Min(k.Missing))
		fe.Want = "a value beside " + strconv.Quote(k.Prop)
		fe.Got = gotNothing
	case *kind.AdditionalProperties:
		path = append(path, slices.Min(k.Properties))
		fe.Want = "no such field"
		fe.Got = "a value"
	case *kind.MinLength:
		fe.Want = fmt.Sprintf("at least %d characters", k.Want)
		fe.Got = strconv.Itoa(k.Got)
	case *kind.MaxLength:
		fe.Want = fmt.Sprintf("at most %d characters", k.Want)
		fe.Got = strconv.Itoa(k.Got)
	case *kind.Pattern:
		fe.Want = "a string that matches " + k.Want
	case *kind.Format:
		// hook reports a violated keyword as a keywordError. Any other error is the format's own.
		if keyword, ok := errors.AsType[keywordError](k.Err); ok {
			fe.Want = "a value that fits " + string(keyword)
		} else {
			fe.Want = "a string of format " + k.Want
		}
	case *kind.FalseSchema:
		fe.Want = "nothing"
		fe.Got = "a value"
	}
	fe.Field = fieldPath(path)
	return fe
}

// fieldPath formats the tokens of a JSON pointer as a path ("a.b[2]").
func fieldPath(tokens []string) string {
	var b strings.Builder
	for i, t := range tokens {
		if t != "" && strings.Trim(t, "0123456789") == "" {
			b.WriteString("[" + t + "]")
			continue
		}
		if i > 0 {
			b.WriteByte('.')
		}
		b.WriteString(t)
	}
	return b.String()
}

// Limits on numbers for the schema validator. Its arithmetic is exact, so 1e999999999 would
// exhaust the memory.
const (
	maxNumber   = 400
	maxExponent = 3
)

// decode decodes JSON for the schema validator. Unlike encoding/json, it rejects duplicate
// keys, deep nesting and enormous numbers.
func decode(text []byte) (any, error) {
	s := jsonscan.Scanner{Text: text}
	s.Space()
	v, err := decodeValue(&s, 1)
	if err != nil {
		return nil, err
	}
	return v, s.End()
}

func decodeValue(s *jsonscan.Scanner, depth int) (any, error) {
	start := s.Pos
	switch s.Peek() {
	case '{':
		object := map[string]any{}
		return object, s.Object(depth, func(raw []byte, escaped bool) error {
			key := str(raw, escaped)
			if _, ok := object[key]; ok {
				return &jsonscan.SyntaxError{Offset: s.Pos, What: "an object key twice"}
			}
			v, err := decodeValue(s, depth+1)
			object[key] = v
			return err
		})
	case '[':
		array := []any{}
		err := s.Array(depth, func(int) error {
			v, err := decodeValue(s, depth+1)
			array = append(array, v)
			return err
		})
		return array, err
	case '"':
		raw, escaped, err := s.Str()
		return str(raw, escaped), err
	}
	t, err := s.Value(depth)
	if err != nil {
		return nil, err
	}
	literal := s.Text[start:s.Pos]
	switch t {
	case jsonscan.Null:
		return nil, nil
	case jsonscan.Boolean:
		return literal[0] == 't', nil
	}
	if _, exponent, _ := strings.Cut(strings.ToLower(string(literal)), "e"); len(literal) > maxNumber ||
		len(strings.TrimLeft(exponent, "+-0")) > maxExponent {
		return nil, &jsonscan.SyntaxError{Offset: start, What: "a number too large"}
	}
	return json.Number(literal), nil
}

func str(raw []byte, escaped bool) string {
	if escaped {
		return jsonscan.Unescape(raw)
	}
	return string(raw)
}
