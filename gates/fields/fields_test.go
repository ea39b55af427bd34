//level:full

package fields_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/gates/fields"
)

func TestRead(t *testing.T) {
	r := fields.Read([]byte(`{"a":"x","n":7,"list":["p","q"],"objects":[{"a":"y"}],"hex":"0aff"}`))
	objects := fields.Objects(r, "objects", func(o *fields.Reader) string { return o.Text("a") })
	if r.Text("a") != "x" || r.Number("n") != 7 || r.Integer("n", 7) != 7 || string(r.Hex("hex")) != "\x0a\xff" ||
		!slices.Equal(fields.Texts[string](r, "list"), []string{"p", "q"}) || !slices.Equal(objects, []string{"y"}) {
		t.Errorf("read other values from %s", r.Members)
	}
	if r.Text("absent") != "" || r.Integer("absent", 1) != 0 || r.List("absent") != nil || r.Err != nil {
		t.Errorf("absent fields are not zero: %v", r.Err)
	}
}

// TestErrors checks that the first error is kept, and names its field.
func TestErrors(t *testing.T) {
	for text, read := range map[string]func(*fields.Reader){
		`{"f":1}`:                   func(r *fields.Reader) { r.Text("f") },
		`{}`:                        func(r *fields.Reader) { r.Number("f") },
		`{"f":-1}`:                  func(r *fields.Reader) { r.Number("f") },
		`{"f":9223372036854775808}`: func(r *fields.Reader) { r.Number("f") },
		`{"f":8}`:                   func(r *fields.Reader) { r.Integer("f", 7) },
		`{"f":"0A"}`:                func(r *fields.Reader) { r.Hex("f") },
		`{"f":"0a"}`:                func(r *fields.Reader) { r.Hex32("f") },
		`{"f":[1]}`:                 func(r *fields.Reader) { fields.Texts[string](r, "f") },
		`{"f":[[]]}`:                func(r *fields.Reader) { fields.Objects(r, "f", func(*fields.Reader) int { return 0 }) },
	} {
		r := fields.Read([]byte(text))
		read(r)
		r.Number("later")
		if r.Err == nil || !strings.HasPrefix(r.Err.Error(), "f") {
			t.Errorf("%s: %v", text, r.Err)
		}
	}
	if r := fields.Read([]byte(`{"a":1,"a":2}`)); r.Err == nil {
		t.Error("a duplicate field is accepted")
	}
}
