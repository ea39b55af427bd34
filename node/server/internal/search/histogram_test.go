package search

import (
	"context"
	"encoding/json"
	"iter"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
)

// TestBuckets compares merged buckets with a direct count, for spans from a second to decades.
func TestBuckets(t *testing.T) {
	random, zone := rand.New(rand.NewPCG(1, 2)), time.FixedZone("India", 19800)
	for span := int64(1); span < 30*364*day; span *= 2 {
		h, times := histogram{calendar: calendar{zone}, counts: make(map[int64]uint64)}, make([]int64, 300)
		for i := range times {
			times[i] = 1.8e9 + random.Int64N(span)
			h.Add(times[i]*1e9, 1)
		}
		h.flush()
		interval, total := intervals[h.level], uint64(0)
		if (h.last-h.first)/interval >= maxBuckets || h.level > 0 && span/intervals[h.level-1] < maxBuckets-2 {
			t.Errorf("%d s have buckets of %d s", span, interval)
		}
		for start, count := range h.counts {
			total += count
			for _, at := range times {
				if start <= at && at < start+interval {
					count--
				}
			}
			local := time.Unix(start, 0).In(zone)
			if count != 0 || interval >= day && local.Format(time.TimeOnly) != "00:00:00" || interval > day && local.Weekday() != time.Monday {
				t.Errorf("%d s: the bucket of %d s at %v is off by %d", span, interval, local, int64(count))
			}
		}
		if total != uint64(len(times)) {
			t.Errorf("%d s: counted %d", span, total)
		}
	}
}

func TestConsoleHasTheSameIntervals(t *testing.T) {
	source, err := os.ReadFile("../../console/ui/views/events-histogram.js")
	if err != nil {
		t.Fatal(err)
	}
	want, _ := json.Marshal(intervals)
	if got := regexp.MustCompile(`const intervals = (.*);`).FindSubmatch(source); got == nil || strings.ReplaceAll(string(got[1]), " ", "") != string(want) {
		t.Errorf("the console has %q, want %s", got, want)
	}
}

// millions is a node with ten million entries. A scan reads a thousand per second.
type millions struct {
	stateless
	header []byte
}

func (millions) Await(context.Context, nodeapi.Consistency) (uint64, error) { return 1e7, nil }

func (m millions) Search(_ context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	from, to := q.From, q.To
	return func(yield func(chain.Record, error) bool) {
		for ; to > from && yield(chain.Record{Sequence: to - 1, Header: m.header}, nil); to-- {
			time.Sleep(time.Millisecond)
		}
	}
}

// TestHistogramInSteps checks that a count ends in time, says how far it came, and continues without a gap.
func TestHistogramInSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		header, err := (&chain.Header{Version: chain.FormatVersion, Sequence: 1, Time: 1e18, Workspace: "a", Source: "s", ID: "1", Kind: "a.b", Principal: "p"}).MarshalBinary()
		if err != nil {
			t.Fatal(err)
		}
		s := serviceOf(millions{header: header})
		to := uint64(1e7)
		for range 3 {
			began := time.Now()
			answer, err := s.Histogram(httptest.NewRequestWithContext(t.Context(), "GET", "/?to="+strconv.FormatUint(to, 10), nil))
			if err != nil {
				t.Fatal(err)
			}
			h := answer.(HistogramJSON)
			if time.Since(began) > PageTime || h.Complete || h.To != to || h.From >= to || h.Buckets[0].Count != h.To-h.From {
				t.Fatalf("after %v: %+v", time.Since(began), h)
			}
			to = h.From
		}
	})
}

// TestHistogramHidesMatches is TestProgressHidesMatches for counts.
func TestHistogramHidesMatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serviceOf(hiddenMatches{})
		answer, err := s.Histogram(httptest.NewRequestWithContext(t.Context(), "GET", "/", nil))
		if h, _ := answer.(HistogramJSON); err != nil || h.Complete || h.From == h.To || (h.To-h.From)%ScanWindow != 0 {
			t.Errorf("%+v, %v", h, err)
		}
	})
}

func TestTopIsBounded(t *testing.T) {
	c := newTopCounter(false)
	for i := range 10_000 {
		c.addEntry(&chain.Header{Kind: "a.b", Workspace: strconv.Itoa(i)})
	}
	c.addEntry(&chain.Header{Kind: "a.b", Workspace: "9999"})
	if top := c.result(); !top.Complete || len(top.Workspaces) != maxTop || top.Workspaces[0] != (nameCountJSON{"9999", 2}) {
		t.Errorf("10,000 workspaces: %+v", top)
	}
	for i := range 2 * maxTopNames {
		c.addEntry(&chain.Header{Kind: "a.b", Workspace: strconv.Itoa(i)})
	}
	if c.result().Complete || c.Wanted() || len(c.workspaces) > maxTopNames {
		t.Errorf("it goes on with %d workspaces", len(c.workspaces))
	}
}

func TestTopEndsInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTopCounter(false)
		time.Sleep(PageTime)
		if !c.Wanted() {
			t.Error("it skips the first matches")
		}
		time.Sleep(topTime + 1)
		if !c.result().Complete {
			t.Error("it is incomplete, but has skipped nothing")
		}
		if c.Wanted() || c.result().Complete {
			t.Error("it goes on after its time")
		}
	})
}
