package reconcile

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/cmd/exonode/audit/gocode"
)

func TestProfile(t *testing.T) {
	p, err := ReadProfile(strings.NewReader(`mode: atomic
example.com/m/a/a.go:10.20,12.3 2 5
example.com/m/a/a.go:12.3,14.4 1 1
example.com/m/a/a.go:20.2,20.30 1 0
example.com/m/b/a.go:10.20,12.3 2 9
example.com/m/a/a.go:10.20,12.3 2 2
`))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		file         string
		line, column int
		want         int
		known        bool
	}{
		{"a/a.go", 10, 19, 0, false},
		{"a/a.go", 10, 20, 7, true},
		{"a/a.go", 11, 1, 7, true},
		{"a/a.go", 12, 3, 1, true},
		{"a/a.go", 20, 5, 0, true},
		{"a/b.go", 10, 20, 0, false},
	} {
		got, known := p.Ran(gocode.Position{Package: "example.com/m/a", File: c.file, Line: c.line, Column: c.column})
		if got != c.want || known != c.known {
			t.Errorf("%s:%d:%d ran %d times, %v; want %d, %v", c.file, c.line, c.column, got, known, c.want, c.known)
		}
	}
	if _, err := ReadProfile(strings.NewReader("mode: set\nx")); err == nil {
		t.Error("a damaged profile is accepted")
	}
}
