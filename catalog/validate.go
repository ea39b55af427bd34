package catalog

import (
	"errors"
	"fmt"
	"mime"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/exonode/exonode/internal/text/jsonscan"
)

// FieldError names the field of a payload that is wrong, so that the submitter can correct it.
// It contains types and limits, but never a value from the payload.
type FieldError struct {
	Kind string
	// Field is the path of the field in the payload ("pid", "needs[2]", "user.name"), or "" for
	// the payload itself.
	Field string
	// Want is what the kind requires, and Got is what the payload contains.
	Want, Got string
}

// Error implements error.
func (e *FieldError) Error() string {
	if e.Field == "" {
		return fmt.Sprintf("payload of %s%s", e.Kind, e.Reason())
	}
	return fmt.Sprintf("payload of %s: field %q%s", e.Kind, e.Field, e.Reason())
}

// Reason says what is wrong, to follow the field's name: " is missing: want integer".
func (e *FieldError) Reason() string {
	others, missing := strings.CutPrefix(e.Got, gotNothing)
	switch {
	case !missing:
		return fmt.Sprintf(": want %s, got %s", e.Want, e.Got)
	case e.Want == wantValue:
		return " is missing" + others
	}
	return " is missing: want " + e.Want + others
}

// Values of FieldError.Want and Got that its methods recognise.
const (
	gotNothing   = "nothing"
	wantValue    = "a value"
	wantDeclared = "JSON, as the content type says"
	wantCompiled = "a kind whose schema compiles"
	wantQuick    = "a payload that its schema checks quickly"
)

// Undecided reports whether the payload may be valid after all: its schema doesn't compile, or
// checking it takes too much work. A leader rejects such an event, but an older release may
// have accepted it.
func (e *FieldError) Undecided() bool { return e.Want == wantCompiled || e.Want == wantQuick }

// Mislabelled reports whether another content type would make the payload valid.
func (e *FieldError) Mislabelled() bool { return e.Want == wantDeclared }

// ValidateAny checks a payload of a kind without a schema. Such a kind accepts any content
// type, and events without a payload. If the content type is JSON, the payload must be valid
// JSON. The error is a *FieldError.
func ValidateAny(kind, contentType string, payload []byte) error {
	if len(payload) > 0 && IsJSON(contentType) && !(utf8.Valid(payload) && jsonscan.Valid(payload)) {
		return &FieldError{Kind: kind, Want: wantDeclared, Got: "other data"}
	}
	return nil
}

// IsJSON reports whether a media type is JSON: "" (the default of an event), application/json,
// or a type with the suffix +json. It ignores parameters.
func IsJSON(contentType string) bool {
	if contentType == "" || contentType == "application/json" {
		return true
	}
	media, _, err := mime.ParseMediaType(contentType)
	if err != nil && !errors.Is(err, mime.ErrInvalidMediaParameter) {
		return false
	}
	return media == "application/json" || strings.HasSuffix(media, "+json")
}

// Validate checks a payload against the kind. The error is a *FieldError.
func (k *Kind) Validate(contentType string, payload []byte) error {
	if err := k.checkText(contentType, payload); err != nil {
		return err
	}
	v := validation{kind: k, Scanner: jsonscan.Scanner{Text: payload}}
	return v.run()
}

// checkText checks the content type and encoding, before the payload's structure.
func (k *Kind) checkText(contentType string, payload []byte) error {
	switch {
	case !IsJSON(contentType):
		return &FieldError{Kind: k.Name, Want: "content type application/json", Got: "another content type"}
	case len(payload) == 0:
		want := "a JSON object"
		if k.Fields == nil {
			want = "JSON"
		}
		return &FieldError{Kind: k.Name, Want: want, Got: "no payload"}
	case !utf8.Valid(payload):
		return &FieldError{Kind: k.Name, Want: "UTF-8", Got: "other bytes"}
	}
	return nil
}

// A validation is one walk over a payload of a built-in kind. It allocates nothing if
// the payload is valid and its keys have no escapes.
type validation struct {
	kind *Kind
	jsonscan.Scanner
	seen uint64 // bit i: Fields[i] was read
}

func (v *validation) run() error {
	v.Space()
	if v.Peek() != '{' {
		t, err := v.Value(1)
		if err != nil {
			return v.syntax("", err)
		}
		return v.wrong("", "a JSON object", t.String())
	}
	if err := v.Object(1, v.member); err != nil {
		return v.syntax("", err)
	}
	if err := v.End(); err != nil {
		return v.syntax("", err)
	}
	var missing []*Field
	for i := range v.kind.Fields {
		if f := &v.kind.Fields[i]; v.seen&(1<<i) == 0 && !f.Optional {
			missing = append(missing, f)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	others := make([]string, len(missing)-1)
	for i, f := range missing[1:] {
		others[i] = f.Name
	}
	return v.wrong(missing[0].Name, missing[0].Type.String(), nothing(others))
}

// maxMissing is the maximum number of further missing fields that an error lists.
const maxMissing = 20

// nothing returns FieldError.Got for a missing field. It lists the other missing fields.
func nothing(others []string) string {
	if len(others) == 0 {
		return gotNothing
	}
	more := ""
	if len(others) > maxMissing {
		others = others[:maxMissing]
		more = ", ..."
	}
	return gotNothing + " (also missing: " + strings.Join(others, ", ") + more + ")"
}

// member reads one member's value, and checks it if the kind has such a field.
func (v *validation) member(key []byte, escaped bool) error {
	i := v.field(key, escaped)
	if i < 0 {
		_, err := v.Value(2)
		return err
	}
	f := &v.kind.Fields[i]
	if v.seen&(1<<i) != 0 {
		return v.wrong(f.Name, "one value", "the field twice")
	}
	v.seen |= 1 << i
	if f.Elem == 0 || v.Peek() != '[' {
		return v.typed(f.Name, f.Type, 2)
	}
	return v.Array(2, func(n int) error {
		// Build the path only if there is an error.
		if err := v.typed("", f.Elem, 3); err != nil {
			path := f.Name + "[" + strconv.Itoa(n) + "]"
			if fe, ok := errors.AsType[*FieldError](err); ok {
				return v.wrong(path, fe.Want, fe.Got)
			}
			return v.syntax(path, err)
		}
		return nil
	})
}

// field returns the index of the kind's field with that key, or -1.
func (v *validation) field(key []byte, escaped bool) int {
	if escaped {
		key = []byte(jsonscan.Unescape(key))
	}
	for i := range v.kind.Fields {
		if v.kind.Fields[i].Name == string(key) {
			return i
		}
	}
	return -1
}

// typed reads a value that must have type want.
func (v *validation) typed(path string, want Type, depth int) error {
	start := v.Pos
	t, err := v.Value(depth)
	if err != nil {
		return v.syntax(path, err)
	}
	if !want.fits(t) {
		return v.wrong(path, want.String(), t.String())
	}
	switch want {
	case TypeInteger:
		if !fitsInt64(v.Text[start:v.Pos]) {
			return v.wrong(path, "an integer of 64 bits", "a larger one")
		}
	case TypeNumber:
		if _, err := strconv.ParseFloat(string(v.Text[start:v.Pos]), 64); err != nil {
			return v.wrong(path, "a number of double precision", "a larger one")
		}
	}
	return nil
}

// fitsInt64 reports whether an integer token is in the range of int64.
func fitsInt64(digits []byte) bool {
	if len(digits) <= 18 { // sign and 17 digits, or 18 digits
		return true
	}
	_, err := strconv.ParseInt(string(digits), 10, 64)
	return err == nil
}

func (v *validation) wrong(path, want, got string) error {
	return &FieldError{Kind: v.kind.Name, Field: path, Want: want, Got: got}
}

// syntax turns a syntax error into a *FieldError, and returns a *FieldError unchanged.
func (v *validation) syntax(path string, err error) error {
	if _, ok := errors.AsType[*FieldError](err); ok {
		return err
	}
	return v.wrong(path, "well-formed JSON", err.Error())
}
