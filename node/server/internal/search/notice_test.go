package search

import (
	"context"
	"iter"
	"net/http/httptest"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/query"
)

// slowPayloads is a node with 1,000 windows. A scan takes 1.25 seconds per window, and finds nothing in it.
type slowPayloads struct{ stateless }

func (slowPayloads) Await(context.Context, nodeapi.Consistency) (uint64, error) {
	return 1000 * ScanWindow, nil
}

func (slowPayloads) Search(ctx context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	from, to, reverse := q.From, q.To, q.Reverse
	return func(yield func(chain.Record, error) bool) {
		next := from + ScanWindow
		time.Sleep(1250 * time.Millisecond)
		if reverse {
			next = to - ScanWindow
		}
		if to-from > ScanWindow {
			yield(chain.Record{}, &nodeapi.Interrupted{Next: next, Err: ctx.Err()})
		}
	}
}

func TestNotice(t *testing.T) {
	for params, want := range map[string]string{
		"text=a":                   "about 20 minutes, .* a period, workspace, kind, subject or actor\\. .*`exonode export .*DuckDB",
		"where=data.a==1&kind=a.b": "about 20 minutes, .* a period, workspace, subject or actor\\.",
		"text=a&to=655360":         "about 11 seconds",
		"text=a&to=589824":         "^$",
		"text=a&to=65536":          "^$",
		"kind=a.b":                 "^$",
		"text=a&workspace=w&kind=a.b&subject=s&actor=u&event_time_to=2026-01-01T00:00:00Z": "up to 20 minutes, .* a shorter period\\.",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := serviceOf(slowPayloads{})
			r := httptest.NewRequestWithContext(t.Context(), "GET", "/?"+params, nil)
			q := query.FromRequest(r)
			req := &exonodev1.ListRequest{Filter: q.Filter()}
			req.SequenceFrom, req.SequenceTo = q.Sequences()
			page, err := s.List(t.Context(), req, false)
			counts, countErr := s.Histogram(r)
			if err != nil || countErr != nil {
				t.Fatal(params, err, countErr)
			}
			for _, got := range []string{page.GetNotice(), counts.(HistogramJSON).Notice} {
				if !regexp.MustCompile(want).MatchString(got) {
					t.Errorf("%s: the notice is %q, want %s", params, got, want)
				}
			}
		})
	}
}

// TestNoNoticeBeforeTimeIsUp checks pages that fill up in time, or that show no pace.
func TestNoNoticeBeforeTimeIsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now().Add(-PageTime / 2)
		p := pager{search: &Search{Filter: chain.Filter{Text: "a"}}, Cursor: Cursor{Due: began.Add(PageTime), Rest: Range{From: 100, To: 1e9}}}
		full := p.notice(began, 1e9)
		p.Due = began
		if stuck := p.notice(began, p.Rest.Size()); full != "" || stuck != "" || p.notice(began, 1e9) == "" {
			t.Errorf("a full page has the notice %q, and one without progress %q", full, stuck)
		}
	})
}
