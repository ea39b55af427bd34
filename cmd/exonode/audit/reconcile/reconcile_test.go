package reconcile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/cmd/exonode/audit/gocode"
	"github.com/exonode/exonode/internal/auditrun"
)

const shop = `package shop

import _ "github.com/exonode/exonode/client"

func passes() error { write(); return record("a") }

func checks() error {
	if err := record("a"); err != nil {
		return err
	}
	write()
	return nil
}

func record(kind string) error {
	if kind == "" {
		return errKind
	}
	return send(kind)
}
`

// position returns where the n-th occurrence of a text in shop begins.
func position(text string, n int) gocode.Position {
	at := 0
	for range n {
		at += strings.Index(shop[at:], text) + 1
	}
	before := shop[:at-1]
	return gocode.Position{
		Package: "example.com/shop", File: "shop.go", Line: strings.Count(before, "\n") + 1, Column: at - 1 - strings.LastIndex(before, "\n"),
	}
}

// TestMissingEntries compares runs whose records leave fewer entries than calls.
func TestMissingEntries(t *testing.T) {
	root := t.TempDir()
	if err := os.WriteFile(filepath.Join(root, "shop.go"), []byte(shop), 0o600); err != nil {
		t.Fatal(err)
	}
	change := func(n int) gocode.Change {
		return gocode.Change{
			ID: fmt.Sprint(n), Position: position("write()", n), What: "write", Kind: "a",
			Records: []gocode.Record{{Position: position(`record("a")`, n), Call: "shop.record", Kind: "a"}},
		}
	}
	code := &gocode.Result{Module: "example.com/shop", Root: root, Changes: []gocode.Change{change(1), change(2)}}
	for _, c := range []struct {
		name string
		// passes and checks are how often the functions ran, failed how often checks found an error, and
		// empty how often record refused.
		passes, checks, failed, empty int
		entries                       int
		notes                         []auditrun.Note
		findings                      int
	}{
		{"equal", 2, 3, 0, 0, 5, nil, 0},
		{"more entries", 2, 3, 0, 0, 7, nil, 0},
		{"none", 2, 3, 0, 0, 0, nil, 1},
		{"one is missing", 2, 3, 0, 0, 4, nil, 1},
		{"record refused", 2, 3, 1, 1, 4, nil, 0},
		{"record refused, and one is missing", 2, 3, 1, 1, 3, nil, 1},
		{"the client failed", 2, 3, 0, 0, 4, []auditrun.Note{{Kind: "a", Failed: 1}}, 0},
		{"a checked call of the client failed, and one is missing", 2, 3, 1, 0, 3, []auditrun.Note{{Kind: "a", Failed: 1}}, 1},
		{"another kind failed", 2, 3, 0, 0, 4, []auditrun.Note{{Kind: "b", Failed: 1}}, 1},
		{"duplicate", 2, 3, 0, 0, 4, []auditrun.Note{{Kind: "a", Settled: 1}}, 0},
	} {
		p, err := ReadProfile(strings.NewReader(fmt.Sprintf(`mode: atomic
example.com/shop/shop.go:5.21,5.51 2 %d
example.com/shop/shop.go:7.21,8.41 1 %d
example.com/shop/shop.go:8.41,10.3 1 %d
example.com/shop/shop.go:11.2,12.12 2 %d
example.com/shop/shop.go:15.32,16.16 1 %d
example.com/shop/shop.go:16.16,18.3 1 %d
example.com/shop/shop.go:19.2,19.19 1 %d
`, c.passes, c.checks, c.failed, c.checks-c.failed, c.passes+c.checks, c.empty, c.passes+c.checks-c.empty)))
		if err != nil {
			t.Fatal(err)
		}
		res := Compare(code, p, Ledger{Mode: auditrun.Accept, Entries: map[string]int{"a": c.entries}, Notes: c.notes})
		if len(res.Findings) != c.findings {
			t.Errorf("%s: findings are %+v, want %d; kinds are %+v", c.name, res.Findings, c.findings, res.Kinds)
		}
	}
}

// TestDenied checks that a run in which policy denied nothing can be told from others.
func TestDenied(t *testing.T) {
	for _, c := range []struct {
		name   string
		ledger Ledger
		want   bool
	}{
		{"only entries and another error", Ledger{Entries: map[string]int{"a.b": 1}, Notes: []auditrun.Note{{Kind: "a.b", Failed: 1}}}, false},
		{"a denial", Ledger{Entries: map[string]int{"governance.deny": 1}}, true},
		{"refused as unknown", Ledger{Notes: []auditrun.Note{{Kind: "a.b", Failed: 1, Unknown: true}}}, true},
	} {
		c.ledger.Mode = auditrun.Refuse
		if got := Compare(&gocode.Result{Root: t.TempDir()}, &Profile{}, c.ledger).Denied; got != c.want {
			t.Errorf("%s: denied is %v", c.name, got)
		}
	}
}

// TestErrorsOfOtherKinds has a function whose errors come from the client. Those of one kind must not hide a
// missing entry of another.
func TestErrorsOfOtherKinds(t *testing.T) {
	root := t.TempDir()
	if err := os.WriteFile(filepath.Join(root, "shop.go"), []byte(`package shop

import _ "github.com/exonode/exonode/client"

func first() error { write(); return record("a") }

func other() error { write(); return record("b") }

func record(kind string) error {
	if err := send(kind); err != nil {
		return err
	}
	return nil
}
`), 0o600); err != nil {
		t.Fatal(err)
	}
	code := &gocode.Result{Module: "example.com/shop", Root: root}
	for line, kind := range map[int]string{5: "a", 7: "b"} {
		at := gocode.Position{Package: "example.com/shop", File: "shop.go", Line: line, Column: 22}
		record := at
		record.Column = 38
		code.Changes = append(code.Changes, gocode.Change{ID: kind, Position: at, Records: []gocode.Record{{Position: record, Call: "shop.record", Kind: kind}}})
	}
	p, err := ReadProfile(strings.NewReader(`mode: atomic
example.com/shop/shop.go:5.20,5.51 2 2
example.com/shop/shop.go:7.20,7.51 2 2
example.com/shop/shop.go:9.32,10.36 1 4
example.com/shop/shop.go:10.36,12.3 1 1
example.com/shop/shop.go:13.2,13.12 1 3
`))
	if err != nil {
		t.Fatal(err)
	}
	for kind, findings := range map[string]int{"a": 0, "b": 1} {
		res := Compare(code, p, Ledger{Mode: auditrun.Accept, Entries: map[string]int{"a": 1, "b": 2}, Notes: []auditrun.Note{{Kind: kind, Failed: 1}}})
		if len(res.Findings) != findings {
			t.Errorf("after an error of kind %s, findings are %+v, want %d", kind, res.Findings, findings)
		}
	}
}

// TestNewCaller checks that a known change is a new finding if another function makes it without a record.
func TestNewCaller(t *testing.T) {
	routes := []gocode.Route{{Function: "example.com/shop.cancel"}, {Function: "example.com/shop.refund"}}
	at := gocode.Position{Package: "example.com/shop", File: "shop.go", Line: 5, Column: 22}
	code := &gocode.Result{
		Module: "example.com/shop", Root: t.TempDir(), Changes: []gocode.Change{{ID: "1", Position: at, Gap: true}},
		Findings: []gocode.Finding{{ID: "1", Rule: gocode.Unrecorded, Position: at, Routes: routes}},
	}
	p, err := ReadProfile(strings.NewReader("mode: atomic\nexample.com/shop/shop.go:5.20,5.51 2 2\n"))
	if err != nil {
		t.Fatal(err)
	}
	found := Compare(code, p, Ledger{Mode: auditrun.Accept}).Findings
	for want, known := range [][]gocode.Route{routes, routes[:1]} {
		if fresh := gocode.New(found, []gocode.Finding{{ID: "1", Routes: known}}); len(found) != 1 || len(fresh) != want {
			t.Errorf("known are %v: %+v are new, want %d of %+v", known, fresh, want, found)
		}
	}
}
