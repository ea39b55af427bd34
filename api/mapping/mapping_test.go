package mapping_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api/intake/csvjson"
	"github.com/exonode/exonode/api/mapping"
	"github.com/exonode/exonode/chain"
)

func apply(spec mapping.Spec, zone *time.Location, payload string) (chain.Event, error) {
	ev := chain.Event{Workspace: "w", Source: "s", Payload: []byte(payload)}
	m, err := mapping.New(spec, zone)
	if err == nil {
		err = m.Apply(&ev, func(name string) string { return map[string]string{"X-Id": "h1"}[name] })
	}
	return ev, err
}

func TestPaths(t *testing.T) {
	const record = `{"a":{"b":"x","proc.name":"sh"},"n":12345678901234567890,"list":[{"v":true}],"Order No.":"7","null":null,"empty":""}`
	for from, want := range map[string]string{
		".a.b": "x", ".a.proc.name": "sh", `.a."proc.name"`: "sh", `.a["proc.name"]`: "sh", ".n": "12345678901234567890",
		".list[0].v": "true", ".Order No.": "7", "{.a.b}:{.n|.a.b}!": "x:12345678901234567890!", "{.null | .empty | .a.b}": "x",
		"header:X-Id": "h1",
		".a":          "no text or number at .a", ".null": "no text or number at .null", "{.a.b}{.c}": "no text or number at .c",
		"id": "a path begins with a dot, as in .id", "{.a": "braces don't match", "{.a}}": "braces don't match",
	} {
		ev, err := apply(mapping.Spec{Kind: "a.b", IDFrom: from}, nil, record)
		if err == nil && ev.ID != want || err != nil && (len(want) < 18 || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %q, %v, want %s", from, ev.ID, err, want)
		}
	}
}

func TestTimes(t *testing.T) {
	noon := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC).UnixNano()
	spec, east := mapping.Spec{Kind: "a.b", TimeFrom: ".t"}, time.FixedZone("east", 3600)
	for text, want := range map[string]int64{
		`"2026-01-31T12:00:00Z"`: noon, `"2026-01-31T13:00:00.000000001+0100"`: noon + 1, `"2026-01-31 07:00:00-05"`: noon,
		`"2026-01-31 17:30:00 +0530 IST"`: noon, `"2026-01-31 12:00 UTC"`: noon, `"2026-01-31 13:00:00,5"`: noon + 5e8,
		`1769860800`: noon, `1769860800.25`: noon + 25e7, `"1769860800001"`: noon + 1e6, `1769860800000000001`: noon + 1,
		`1.7698608e9`: noon, `1.769860800001E12`: noon + 1e6, `"2026/01/31 13:00:00"`: noon, `"31.01.2026 13:00"`: noon, `"20260131T120000Z"`: noon,
		`"2026-01-31"`: noon - 13*3600e9, `"31/Jan/2026:07:00:00 -0500"`: noon, `"Sat, 31 Jan 2026 12:00:00 GMT"`: noon,
		`"2026-01-31T13:00+01:00[Europe/Paris]"`: noon, `"2026-01-31 15:00:00 +0300 +03"`: noon,
		`"0001-01-01T00:00:00Z"`: 0,
	} {
		if ev, err := apply(spec, east, `{"t":`+text+`}`); err != nil || ev.ClientTime != want {
			t.Errorf("%s: %d, %v, want %d", text, ev.ClientTime, err, want)
		}
	}
	for _, text := range []string{`"2026-01-31 12:00:00"`, `"01/02/2026 12:00"`, `20260131`, `202601311200`, `46053.5`, `"2026-02-30T12:00:00Z"`, `9999999999`, `"1.76986E+12"`, `"01.31.2026 12:00Z"`} {
		if ev, err := apply(spec, nil, `{"t":`+text+`}`); err == nil {
			t.Errorf("%s was read as %d", text, ev.ClientTime)
		}
	}
}

// TestStrangers checks that the caller of an audited system can't have its record refused or merged.
func TestStrangers(t *testing.T) {
	ids := make(map[string]bool)
	for _, name := range []string{"plain", "two\nlines\u202e", strings.Repeat("é", 2000)} {
		quoted, _ := json.Marshal(name)
		record := fmt.Sprintf(`{"auditID":"same","stage":"ResponseComplete","stageTimestamp":"2026-01-31T12:00:00.000001Z","objectRef":{"resource":"nodes","name":%s}}`, quoted)
		ev, err := apply(mapping.Spec{Builtin: "kubernetes"}, nil, record)
		if err == nil {
			err = ev.Validate(0)
		}
		if err != nil || ids[ev.ID] || !strings.HasPrefix(ev.Subject, "nodes//") {
			t.Errorf("%.20q: ID %s, subject %.20q, %v", name, ev.ID, ev.Subject, err)
		}
		ids[ev.ID] = true
	}
}

// TestNumbering checks that the records of one request are merged only if their own IDs say so.
func TestNumbering(t *testing.T) {
	for from, want := range map[string]int{"": 3, "header:X-Id": 3, ".id": 2, "digest": 2} {
		m, _ := mapping.New(mapping.Spec{Kind: "a.b", IDFrom: from}, nil)
		ids := make(map[string]bool)
		for range 2 { // the sender retries
			number := m.Numbering()
			for _, record := range []string{`{"id":1}`, `{"id":1}`, `{"id":2}`} {
				ev := chain.Event{Payload: []byte(record)}
				if err := m.Apply(&ev, func(string) string { return "h1" }); err != nil {
					t.Fatal(err)
				}
				number(&ev)
				ids[ev.ID] = true
			}
		}
		if len(ids) != want {
			t.Errorf("%q: %v, want %d IDs", from, ids, want)
		}
	}
}

func FuzzMapping(f *testing.F) {
	f.Add("{.a.b|digest}", `{"a":{"b":"2026-01-31 12:00Z"}}`)
	f.Add(".[0]", `[{"0":1769860800}]`)
	f.Fuzz(func(t *testing.T, from, body string) {
		m, err := mapping.New(mapping.Spec{Kind: "a.b", SubjectFrom: from, TimeFrom: from}, time.UTC)
		if err != nil {
			return
		}
		for r := range csvjson.Records(strings.NewReader(body), csvjson.Split{Max: len(body), Certain: true}) {
			if r.Check(csvjson.JSON) != nil || r.Text[0] != '{' {
				return
			}
			ev := chain.Event{Workspace: "w", Source: "s", Payload: r.Text}
			if !strings.Contains(body, string(r.Text)) || m.Apply(&ev, nil) == nil && ev.Validate(0) != nil {
				t.Errorf("record %q gives %+v", r.Text, ev)
			}
		}
	})
}
