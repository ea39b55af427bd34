package server_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/server"
)

// asciiJSON returns a JSON string as Python writes it.
func asciiJSON(text string) string {
	quoted, _ := json.Marshal(text)
	var out []byte
	for _, unit := range utf16.Encode([]rune(string(quoted))) {
		if unit < 0x80 {
			out = append(out, byte(unit))
		} else {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	return string(out)
}

// TestSpellings checks text, person and where against one table, in both directions.
func TestSpellings(t *testing.T) {
	const composition, spelling, otherName = 0, 1, 2
	r := start(t, nil)
	entries := uint64(1)
	for _, pair := range []struct {
		a, b       string
		difference int
	}{
		{"Müller", "Mu\u0308ller", composition},
		{"Nguyệt", "Nguye\u0302\u0323t", composition},
		{"김", "\u1100\u1175\u11b7", composition},
		{"𠮷田", "𠮷田", composition},
		{"Müller", "MU\u0308LLER", spelling},
		{"Strauß", "STRAUSS", spelling},
		{"Işık", "IŞIK", spelling},
		{"İpek", "ipek", spelling},
		{"Γιώργος", "ΓΙΩΡΓΟΣ", spelling},
		{"Фёдор", "ФЁДОР", spelling},
		{"O'Brien", "O’Brien", spelling},
		{"O`Brien", "OʼBrien", spelling},
		{"Ann Lee", "Ann\u00a0Lee", spelling},
		{"Ann\u3000Lee", "Ann \u202fLee", spelling},
		{"Ann-Marie", "Ann\u2011Marie", spelling},
		{"Müller", "Muller", otherName},
		{"Zoe", "Zoë", otherName},
		{"Ann Lee", "AnnLee", otherName},
	} {
		for wanted, stored := range map[string]string{pair.a: pair.b, pair.b: pair.a} {
			escaped := `{"name":` + asciiJSON(stored) + `}`
			nested := `{"changes":` + asciiJSON(escaped) + `}`
			payloads := []string{`{"name":"` + stored + `"}`, escaped, nested, asciiJSON(nested), asciiJSON("INFO " + nested)}
			from := entries
			for _, payload := range payloads {
				r.submit(t, chain.Event{Workspace: "a", ID: fmt.Sprint(entries), Payload: []byte(payload)})
				entries++
			}
			want := map[string]int{}
			if pair.difference <= spelling {
				want["text"] = len(payloads)
				want["person"] = len(payloads)
			}
			if pair.difference == composition {
				want["where"] = 2 // the others have no field name
			}
			for name, value := range map[string]string{"text": wanted, "person": wanted, "where": `name == "` + wanted + `"`} {
				got := r.searchPages(t, "", fmt.Sprintf("/v1/entries?from=%d&%s=%s", from, name, url.QueryEscape(value)))
				if len(got.found) != want[name] {
					t.Errorf("%s %+q finds %+q in %d payloads, want %d", name, value, stored, len(got.found), want[name])
				}
			}
		}
	}
}

// searchResult is the sum of a search's pages.
type searchResult struct {
	found     []uint64
	undecided uint64
	hints     string
}

func (r *rig) searchPages(t *testing.T, who, path string) (all searchResult) {
	t.Helper()
	for next := path; ; {
		res, body := r.do(t, "GET", next, map[string]string{"Authorization": "Bearer " + who}, nil)
		var page struct {
			Entries   []struct{ Sequence uint64 }
			Token     string `json:"next_page_token"`
			Undecided uint64
			Hints     []string
		}
		if err := json.Unmarshal([]byte(body), &page); err != nil || res.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s %s", next, res.Status, body)
		}
		for _, e := range page.Entries {
			all.found = append(all.found, e.Sequence)
		}
		all.undecided += page.Undecided
		all.hints += strings.Join(page.Hints, "\n")
		if page.Token == "" {
			return all
		}
		next = path + "&page_token=" + page.Token
	}
}

func TestSearchWithDoubts(t *testing.T) {
	r := start(t, func(c *server.Config) { c.Access = new(guard) })
	acted := chain.Event{Workspace: "a", ID: "1", Payload: []byte(`{"seconds": 4}`)}
	acted.SetActor("patient/1")
	r.submit(t, acted,
		chain.Event{Workspace: "a", ID: "2", Subject: "patient/10", Payload: []byte(`{"seconds": "2.125"}`)},
		chain.Event{Workspace: "a", ID: "3", Payload: []byte(`{"seconds": 5, "note": "ANN LEE called"}`)},
		chain.Event{Workspace: "b", ID: "4", Payload: []byte(`{"seconds": "slow", "of": "patient/1-2", "event": {"kind": "alert"}}`)},
		chain.Event{Workspace: "a", ID: "5", Subject: "patient/1", Payload: []byte(`{}`)},
	)
	r.node.Ledger().Redact(5)
	for _, test := range []struct {
		who, query string
		want       searchResult
	}{
		{"reader@a", "person=patient/1&person=Ann+Lee", searchResult{found: []uint64{1, 3, 5}}},
		{"reader@a", "person=patient/1%0AAnn+Lee&text=called", searchResult{found: []uint64{3}}},
		{"auditor", "person=patient/1", searchResult{[]uint64{1, 5}, 0, "within a longer ID"}},
		{"auditor", "where=seconds>3", searchResult{[]uint64{1, 3}, 2, "seconds is not a number"}},
		{"reader@a", "where=seconds>3", searchResult{[]uint64{1, 3}, 1, "seconds is not a number"}},
		{"reader@a", "where=seconds>3&person=patient/1", searchResult{found: []uint64{1}}},
		{"auditor", "where=event.kind=='alert'", searchResult{hints: "data.event.kind"}},
		{"reader@a", "where=event.kind=='alert'", searchResult{}},
		{"reader@a", "where=kind=='shop.order'", searchResult{hints: "write event.kind"}},
		{"reader@a", "where=note=='ANN*'", searchResult{hints: "without wildcards"}},
		{"reader@a", "where=note=='M%5Cu00fcller'", searchResult{hints: "the character itself"}},
		{"reader@a", "subject=patient/*", searchResult{hints: "event.subject.startsWith"}},
		{"reader@a", "subject=patient/1+", searchResult{hints: "space"}},
		{"reader@a", "actor='patient/1'", searchResult{hints: "quotes"}},
		{"reader@a", "person=patient/1,patient/2", searchResult{hints: "one value"}},
		{"reader@a", "person=4", searchResult{[]uint64{1}, 0, "amounts"}},
	} {
		listed := r.searchPages(t, test.who, "/v1/entries?limit=1&"+test.query)
		counted := r.searchPages(t, test.who, "/v1/histogram?"+test.query)
		for _, got := range []searchResult{listed, counted} {
			rightHint := strings.Contains(got.hints, test.want.hints) && (got.hints == "") == (test.want.hints == "")
			if !slices.Equal(listed.found, test.want.found) || got.undecided != test.want.undecided || !rightHint {
				t.Errorf("%+v: got %+v", test, got)
			}
		}
	}
}

func TestWatchWithDoubts(t *testing.T) {
	r := start(t, nil)
	r.submit(t, chain.Event{Workspace: "a", ID: "1", Payload: []byte(`{"n": "x"}`)}, chain.Event{Workspace: "a", ID: "2", Payload: []byte(`{"n": 2}`)})
	watch, err := r.ledger().Watch(t.Context(), &exonodev1.WatchRequest{Filter: &exonodev1.Filter{Workspace: "a", Where: "n > 1"}})
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Close()
	if !watch.Receive() || watch.Msg().GetSearchVersion() != api.SearchVersionOthers {
		t.Fatal(watch.Msg(), watch.Err())
	}
	if !watch.Receive() || watch.Msg().GetUndecided() != 1 || len(watch.Msg().GetEntries()) != 1 {
		t.Fatal(watch.Msg(), watch.Err())
	}
}

func TestFilterSizes(t *testing.T) {
	refused := func(name string, values []string, want string) {
		t.Helper()
		_, err := server.Select(url.Values{name: values})
		if api.CodeOf(err) != api.BadField || !strings.Contains(err.Error(), want) {
			t.Errorf("%s %.20q: %v, want %q", name, values, err, want)
		}
	}
	for _, field := range api.FilterFields() {
		if _, isText := field.Value(new(chain.Filter)).(*string); isText {
			refused(field.Name, []string{strings.Repeat("x", 4097)}, "the filter is too large")
		}
	}
	refused("person", slices.Repeat([]string{"x"}, 101), "101 values, at most 100")
	refused("person", []string{""}, "is empty")
	refused("person", []string{"Ann\n "}, "no letter or digit")
}
