package server

import (
	"context"
	"iter"
	"net/http/httptest"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/server/internal/concurrency"
)

// slowPayloads is a node with 1,000 windows. A scan takes 1.25 seconds per window, and finds nothing in it.
type slowPayloads struct{ stateless }

func (slowPayloads) Await(context.Context, Consistency) (uint64, error) {
	return 1000 * scanWindow, nil
}

func (slowPayloads) Scan(ctx context.Context, _ chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		next := from + scanWindow
		time.Sleep(1250 * time.Millisecond)
		if reverse {
			next = to - scanWindow
		}
		if to-from > scanWindow {
			yield(chain.Record{}, &Interrupted{Next: next, Err: ctx.Err()})
		}
	}
}

func TestNotice(t *testing.T) {
	for query, want := range map[string]string{
		"text=a":                   "about 20 minutes, .* a period, workspace, kind, subject or actor\\. .*`exonode export .*DuckDB",
		"where=data.a==1&kind=a.b": "about 20 minutes, .* a period, workspace, subject or actor\\.",
		"text=a&to=655360":         "about 11 seconds",
		"text=a&to=589824":         "^$",
		"text=a&to=65536":          "^$",
		"kind=a.b":                 "^$",
		"text=a&workspace=w&kind=a.b&subject=s&actor=u&event_time_to=2026-01-01T00:00:00Z": "up to 20 minutes, .* a shorter period\\.",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &service{node: newGuardedNode(&Config{Node: slowPayloads{}, Access: open{}}, nil), counting: make(concurrency.Turn, 1)}
			r := httptest.NewRequestWithContext(t.Context(), "GET", "/?"+query, nil)
			page, err := s.getEntries(r)
			counts, countErr := s.getHistogram(r)
			if err != nil || countErr != nil {
				t.Fatal(query, err, countErr)
			}
			for _, got := range []string{page.(pageJSON).Notice, counts.(histogramJSON).Notice} {
				if !regexp.MustCompile(want).MatchString(got) {
					t.Errorf("%s: the notice is %q, want %s", query, got, want)
				}
			}
		})
	}
}

// TestNoNoticeBeforeTimeIsUp checks pages that fill up in time, or that show no pace.
func TestNoNoticeBeforeTimeIsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now().Add(-pageTime / 2)
		p := pager{search: &search{filter: chain.Filter{Text: "a"}}, due: began.Add(pageTime), rest: sequences{100, 1e9}}
		full := p.notice(began, 1e9)
		p.due = began
		if stuck := p.notice(began, p.rest.size()); full != "" || stuck != "" || p.notice(began, 1e9) == "" {
			t.Errorf("a full page has the notice %q, and one without progress %q", full, stuck)
		}
	})
}
