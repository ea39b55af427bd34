package server_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
)

// shop returns a server with entries 1 to 5. Entry 4 records a denial in workspace a.
func shop(t *testing.T, g *guard) *rig {
	r := start(t, func(c *server.Config) { c.Access = g })
	r.node.Ledger().Decide(func(e chain.Event) *chain.Verdict {
		return map[string]*chain.Verdict{"pay-2": {Gate: "g", Decision: chain.Warn}, "refund": {Gate: "g", Decision: chain.Deny}}[e.ID]
	})
	r.submit(t,
		chain.Event{Workspace: "a", ID: "pay-1", Subject: "order/4711", ClientTime: 1e18, Payload: []byte("{\n\"order\": 4711, \"by\": \"M\\u00fcller\"}")},
		chain.Event{Workspace: "b", ID: "pay-2", Subject: "order/4711", Causes: []uint64{1}, Payload: []byte(`{"order": "4711", "url": "https:\/\/Shop"}`)},
		chain.Event{Workspace: "a", ID: "ship", Subject: "order/47110", Causes: []uint64{0, 2}, Payload: []byte(`{"order": 47110, "to": "STRASSE"}`)},
		chain.Event{Workspace: "a", ID: "refund", Payload: []byte(`{"order": 4711}`)},
		chain.Event{Workspace: "b", ID: "note", ContentType: "text/plain", Payload: []byte("Mu\u0308ller called")},
	)
	return r
}

func (r *rig) submit(t *testing.T, events ...chain.Event) {
	t.Helper()
	for i := range events {
		events[i].Source, events[i].Kind = "shop", "shop.order"
	}
	if _, err := r.node.Submit(t.Context(), nodeapi.Caller{Principal: "p"}, events); err != nil {
		t.Fatal(err)
	}
}

// find returns the sequences that a query lists, one per page.
func (r *rig) find(t *testing.T, who, query string) (found []uint64) {
	t.Helper()
	var scanned uint64
	for token := ""; ; {
		res, body := r.do(t, "GET", "/v1/entries?limit=1&"+query+"&page_token="+token, map[string]string{"Authorization": "Bearer " + who}, nil)
		var page struct {
			Entries        []struct{ Sequence uint64 }
			Token          string `json:"next_page_token"`
			Scanned, Total uint64
		}
		if err := json.Unmarshal([]byte(body), &page); err != nil || res.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s %s", query, res.Status, body)
		}
		if page.Total != 6 || page.Scanned <= scanned || (page.Scanned == page.Total) != (page.Token == "") {
			t.Fatalf("%s: after %d entries came %+v", query, scanned, page)
		}
		for _, e := range page.Entries {
			found = append(found, e.Sequence)
		}
		if token, scanned = page.Token, page.Scanned; token == "" {
			return found
		}
	}
}

func TestSearch(t *testing.T) {
	r := shop(t, new(guard))
	where := func(condition string) string { return "where=" + url.QueryEscape(condition) }
	for _, test := range []struct {
		who, query string
		want       []uint64
	}{
		{"auditor", "subject=order/4711", []uint64{1, 2}},
		{"auditor", "subject=order/4711&reverse", []uint64{2, 1}},
		{"auditor", "verdict=warn", []uint64{2}},
		{"auditor", "verdict=Denied", []uint64{4}},
		{"auditor", "verdict=waits", nil},
		{"auditor", "id_prefix=pay-", []uint64{1, 2}},
		{"auditor", "event_time_to=2002-01-01T00:00:00Z", []uint64{1}},
		{"reader@a", "event_time_from=2002-01-01T00:00:00Z", []uint64{3, 4}},
		{"auditor", "cause=0", []uint64{3}},
		{"auditor", "cause=1", []uint64{2}},
		{"auditor", "text=M%C3%9CLLER", []uint64{1, 5}},
		{"auditor", "text=https://shop", []uint64{2}},
		{"auditor", "text=stra%C3%9Fe", []uint64{3}},
		{"auditor", where(`data.order == "4711"`), []uint64{1, 2}},
		{"auditor", where(`data.order >= 4711`) + "&text=https", []uint64{2}},
		{"reader@a", "subject=order/4711", []uint64{1}},
		{"reader@a", "text=https", nil},
		{"reader@b", where(`data.order == 4711`) + "&reverse", []uint64{2}},
	} {
		if got := r.find(t, test.who, test.query); !slices.Equal(got, test.want) {
			t.Errorf("%s finds %v by %s, want %v", test.who, got, test.query, test.want)
		}
	}
	r.node.Ledger().Redact(1)
	for _, query := range []string{"text=4711&workspace=a&id_prefix=pay", where("data.by != ''")} {
		if got := r.find(t, "auditor", query); got != nil {
			t.Errorf("%s finds %v after the redaction", query, got)
		}
	}
}

// follow opens an event stream, and returns a function that reads its next block of lines.
func (r *rig) follow(t *testing.T, query, lastID string) func() string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), "GET", r.url+"/v1/watch?"+query, nil)
	if err != nil {
		t.Fatal(err)
	}
	authorizeAs(req.Header, "reader")
	req.Header.Set("Last-Event-ID", lastID)
	res, err := r.http.Do(req)
	if err != nil || res.Header.Get("Content-Type") != "text/event-stream" {
		t.Fatal(res, err)
	}
	t.Cleanup(func() { _ = res.Body.Close() })
	lines := bufio.NewScanner(res.Body)
	return func() (block string) {
		for lines.Scan() && lines.Text() != "" {
			block += lines.Text() + "\n"
		}
		return block
	}
}

func TestEventStream(t *testing.T) {
	g := new(guard)
	r := shop(t, g)
	reader := map[string]string{"Authorization": "Bearer reader"}
	entry := func(seq int) string {
		_, body := r.do(t, "GET", fmt.Sprint("/v1/entries/", seq), reader, nil)
		return fmt.Sprintf("id: %d\ndata: %s", seq, body)
	}
	expect := func(next func() string, blocks ...string) {
		t.Helper()
		for _, want := range blocks {
			if got := next(); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
	}
	all, resumed, fresh := r.follow(t, "from=0&subject=order/4711", ""), r.follow(t, "from=0&text=4711", "2"), r.follow(t, "text=late", "")
	const partial = ": partial: entries that you may not read are left out\n" // readers don't see workspace system
	expect(all, ": watching\n"+partial, entry(1), entry(2))
	expect(resumed, ": watching\nid: 2\n"+partial, entry(3))
	expect(fresh, ": watching\nid: 5\n"+partial)
	r.submit(t, chain.Event{Workspace: "a", ID: "6", Subject: "order/4711", Payload: []byte("{}")}, chain.Event{Workspace: "a", ID: "7", Payload: []byte(`"Late"`)})
	expect(all, entry(6))
	expect(fresh, entry(7))

	for _, test := range []struct {
		method, query, lastID string
		status                int
	}{{"HEAD", "", "", 200}, {"GET", "where=%3D", "", 400}, {"GET", "limit=1", "", 400}, {"GET", "", "18446744073709551615", 400}} {
		if res, body := r.do(t, test.method, "/v1/watch?"+test.query, map[string]string{"Authorization": "Bearer reader", "Last-Event-ID": test.lastID}, nil); res.StatusCode != test.status {
			t.Errorf("%+v: %s %s", test, res.Status, body)
		}
	}

	g.mu.Lock()
	g.revoked = "reader"
	g.mu.Unlock()
	r.submit(t, chain.Event{Workspace: "a", ID: "8", Payload: []byte(`"later"`)})
	if got := fresh(); !strings.HasPrefix(got, "event: error\ndata: {\"code\":\"unauthorized\"") || fresh() != "" {
		t.Errorf("after the revocation came %q", got)
	}
}
