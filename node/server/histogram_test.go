package server_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"
)

// TestHistogram checks that each caller's counts are those of its listing.
func TestHistogram(t *testing.T) {
	r := shop(t, new(guard))
	if got := r.find(t, "auditor", "user_events"); !slices.Equal(got, []uint64{1, 2, 3, 4, 5}) {
		t.Errorf("the users' events are %v", got)
	}
	for _, who := range []string{"auditor", "reader", "reader@a", "reader@c", "operator", "auditor!b"} {
		for _, query := range []string{"", "user_events", "workspace=a", "verdict=deny", "text=4711", "where=data.order==4711"} {
			res, body := r.do(t, "GET", "/v1/histogram?top&utc_offset=-3600&"+query, map[string]string{"Authorization": "Bearer " + who}, nil)
			var h struct {
				Buckets           []struct{ Count int }
				Top               struct{ Workspaces []struct{ Count int } }
				From, To          int
				Complete, Partial bool
			}
			if err := json.Unmarshal([]byte(body), &h); err != nil || res.StatusCode != http.StatusOK {
				t.Fatalf("%s as %s: %s %s", query, who, res.Status, body)
			}
			counted := 0
			for _, b := range h.Buckets {
				counted += b.Count
			}
			named := 0
			for _, w := range h.Top.Workspaces {
				named += w.Count
			}
			listed := r.find(t, who, query)
			if counted != len(listed) || named != counted || !h.Complete || h.From != 0 || h.To != 6 || query == "" && h.Partial != (who != "auditor") {
				t.Errorf("%s as %s: %s, but the listing has %v", query, who, body, listed)
			}
		}
	}
}
