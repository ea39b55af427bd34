package server_test

import (
	"net/url"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// TestFilters checks that a filter finds what it describes, or that the error names the parameter
// and shows what to write.
func TestFilters(t *testing.T) {
	r := start(t, nil)
	fill(t, r, 0, 2) // agent.spawn from source test
	const found = `"sequence":1`
	for _, test := range []struct {
		query  string // as in a URL
		status int
		want   string
	}{
		{"kind=agent.spawn", 200, found},
		{"kind=Agent.Spawn", 200, found},
		{"kind=agent.*", 200, found},
		{"kind=agent*", 200, found},
		{"kind=*", 200, found},
		{"kind=agent", 400, `use \"agent.*\" for all kinds`},
		{"kind=OrderPlaced", 200, `"entries":[]`},
		{"reverse&limit=1", 200, `"entries":[{"sequence":2`},
		{"limit=1&reverse=", 200, `"entries":[{"sequence":0`},
		{"kind=agent.spawn,agent.kill", 400, "one kind"},
		{"kind=agent.*,auth.*", 400, "one kind"},
		{"kind=agent.*.x", 400, "end"},
		{"kind=Agent.*", 400, "lower-case"},
		{"kind=agent.spawn&kind=agent.kill", 400, "one request for each kind"},
		{"workspace=De%20fault", 400, `"field":"workspace"`},
		{"source=" + strings.Repeat("x", 5000), 400, `"field":"source"`},
		{"time_from=2001-01-01T00:00:00Z", 200, found},
		{"time_from=2001-01-01t00:00:00z", 200, found},
		{"time_from=2001-01-01T00:00:00+01:00", 200, found},
		{"time_from=2001-01-01T00:00:00%2B01:00", 200, found},
		{"time_from=2001-01-01+00:00:00+%2B0100", 200, found},
		{"time_from=2001-01-01T00:00Z", 200, found},
		{"time_from=2001-01-01", 400, "parameter time_from is wrong: \\\"2001-01-01\\\" has no time zone: write 2001-01-01T00:00:00Z"},
		{"time_to=2001-01-01+12:00", 400, "write 2001-01-01T12:00:00Z"},
		{"time_to=yesterday", 400, "2026-01-31T12:00:00Z"},
		{"time_from=2002-01-01T00:00:00Z&time_to=2001-01-01T00:00:00Z", 400, "before it starts"},
		{"time_to=1970-01-01T00:00:00Z", 400, "before it starts"},
		{"event_time_from=2002-01-01T00:00:00Z&event_time_to=2001-01-01T00:00:00Z", 400, "before it starts"},
		{"verdict=refused", 400, "use permit, warn"},
		{"cause=first", 400, `"field":"cause"`},
		{"id_prefix=" + strings.Repeat("x", 257), 400, `"field":"id"`},
		{"text=" + strings.Repeat("x", 1025), 400, "at most 1024"},
		{"where=data.pid+%3D+1", 400, "where: column 10: want one of =="},
		{"from=2&to=1", 400, "before it starts"},
		{"from=2&to=2", 200, `"entries":[]`}, // sent by programs that follow the chain
	} {
		if _, err := url.ParseQuery(test.query); err != nil {
			t.Fatal(err)
		}
		res, body := r.do(t, "GET", "/v1/entries?"+test.query, nil, nil)
		if res.StatusCode != test.status || !strings.Contains(body, test.want) {
			t.Errorf("%.100s: %s %.300s, want %d %s", test.query, res.Status, body, test.status, test.want)
		}
	}
	for name, f := range map[string]*exonodev1.Filter{
		"kind":           {Kind: "agent"},
		"workspace":      {Workspace: "No"},
		"filter.time_to": {TimeTo: &timestamppb.Timestamp{}},
	} {
		_, err := r.ledger().List(t.Context(), &exonodev1.ListRequest{Filter: f})
		if e := wantCode(t, err, api.BadField); e.Field != name {
			t.Errorf("list: field %q, want %q", e.Field, name)
		}
		watch, err := r.ledger().Watch(t.Context(), &exonodev1.WatchRequest{Filter: f})
		if err != nil {
			t.Fatal(err)
		}
		if watch.Receive() {
			t.Errorf("a watch with an impossible %s begins", name)
		}
		if e := wantCode(t, watch.Err(), api.BadField); e.Field != name {
			t.Errorf("watch: field %q, want %q", e.Field, name)
		}
		_ = watch.Close()
	}
}
