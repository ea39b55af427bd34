package gocode

import (
	"encoding/json"
	"strings"
	"testing"
)

// tool is a program in which clear changes something without a record, and pay records it.
const tool = `package main

var command int

func main() {
	switch command {
	case 1:
		_ = clear()
		return
	case 2:
		_ = pay()
		return
	}
	if write() == nil && record() != nil {
		panic("no record")
	}
}

func record() error { return nil }
func put(b string) error { return nil }
func save(b string) error { return put(b) }
func clear() error { return save("") }
func write() error { return nil }

func pay() error {
	if err := save("paid"); err != nil {
		return err
	}
	return record()
}
`

// TestNew checks which function a known change is reported for when the code has changed.
func TestNew(t *testing.T) {
	analyse := func(t *testing.T, code string) []Finding {
		dir := write(t, map[string]string{"go.mod": goMod, "main.go": code, "audit.yaml": "witness: [example.com/m.record]\nchanges: [example.com/m.put]\n"})
		res, err := Analyse(t.Context(), Config{Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		return res.Findings
	}
	before := analyse(t, tool)
	text, err := json.Marshal(before)
	if err != nil || len(before) != 1 {
		t.Fatalf("got %+v, %v", before, err)
	}
	for name, c := range map[string]struct {
		replaced []string // pairs of old and new text
		want     string
	}{
		"moved":         {[]string{"func save", "// save is older.\n\n\nfunc save"}, ""},
		"new caller":    {[]string{"_ = clear()", "_ = clear()\n_ = reset()", "func clear", "func reset() error { return save(\"new\") }\nfunc clear"}, "reset"},
		"record lost":   {[]string{"return record()\n", "return nil\n"}, "pay"},
		"ignored error": {[]string{"return record()\n", "_ = record()\nreturn nil\n"}, "pay"},
		"new closure":   {[]string{"_ = clear()", "_ = clear()\ngo func() { _ = save(\"\") }()"}, "main$1"},
		// Main records what write does, though not what clear does.
		"recorded by the caller": {[]string{"write() error { return nil }", "write() error { return save(\"x\") }"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var known []Finding
			if err := json.Unmarshal(text, &known); err != nil {
				t.Fatal(err)
			}
			fresh := New(analyse(t, strings.NewReplacer(c.replaced...).Replace(tool)), known)
			if c.want == "" && len(fresh) == 0 {
				return
			}
			if len(fresh) != 1 || !strings.Contains(fresh[0].Why, c.want) || fresh[0].Path[0].Function != c.want || fresh[0].Routes[0].Function != "example.com/m."+c.want {
				t.Errorf("want a finding for %q, got %+v", c.want, fresh)
			}
		})
	}
}

// TestNewEntry checks that results which name only entry points are understood.
func TestNewEntry(t *testing.T) {
	known := []Finding{{ID: "1", Entries: []string{"shop.Cancel"}}}
	path := func(from string) []Step { return []Step{{Function: from}} }
	f := Finding{ID: "1", Entries: []string{"shop.Cancel", "shop.Refund"}, Routes: []Route{
		{Function: "example.com/shop.Cancel", name: "shop.Cancel", entry: true, path: path("Cancel")},
		{Function: "example.com/shop.Refund", name: "shop.Refund", entry: true, path: path("Refund")},
		{Function: "example.com/shop.save", name: "shop.save", path: path("save")},
	}}
	if fresh := New([]Finding{f}, known); len(fresh) != 1 || fresh[0].Path[0].Function != "Refund" {
		t.Errorf("got %+v", fresh)
	}
	if fresh := New([]Finding{{ID: "1", Entries: []string{"shop.Cancel"}, Routes: f.Routes[:1]}}, known); len(fresh) > 0 {
		t.Errorf("got %+v", fresh)
	}
}
