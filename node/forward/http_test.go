package forward

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/sharedfile"
)

// service receives the format json, without a network.
type service struct {
	latency time.Duration

	mu sync.Mutex // guards the fields below
	// status returns the answer to a request. nil accepts all.
	status func(body []byte) int
	// got has the sequence of each accepted entry, followed by what it omits.
	got      []string
	requests int
}

func (s *service) post(ctx context.Context, body []byte) error {
	if !wait.For(ctx, s.latency) {
		return ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	if s.status != nil {
		if r := judgeStatus(&answer{status: s.status(body)}); r != nil {
			return r
		}
	}
	var entries []stub
	if err := json.Unmarshal(body, &entries); err != nil {
		return err
	}
	for _, e := range entries {
		s.got = append(s.got, fmt.Sprint(e.Sequence, e.Omitted))
	}
	return nil
}

func (s *service) answerWith(status func([]byte) int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status = status
}

// after lets time pass, and returns all that has arrived.
func (s *service) after(d time.Duration) (got string, requests int) {
	<-time.After(d)
	synctest.Wait() // for a request at that very moment
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Join(s.got, " "), s.requests
}

func refuseIf(status int, refuses func([]byte) bool) func([]byte) int {
	return func(body []byte) int {
		if refuses(body) {
			return status
		}
		return http.StatusAccepted
	}
}

func containing(text string) func([]byte) bool {
	return func(body []byte) bool { return bytes.Contains(body, []byte(text)) }
}

// firstEntries is what a service has after the first n entries.
func firstEntries(n int) string {
	var all []string
	for i := range n {
		all = append(all, fmt.Sprint(i))
	}
	return strings.Join(all, " ")
}

// leadServices starts a leader with the destinations d0, d1 and so on. It counts the exchanges with the other voter.
func leadServices(t *testing.T, c Chain, to ...*service) (_ *Forwarder, exchanges *atomic.Int64) {
	var destinations []*Destination
	for i, s := range to {
		all, err := parse(nil, fmt.Appendf(nil, "d%d: {http: 'http://127.0.0.1', format: json, filter: {}}", i), "", "")
		must(t, err)
		all[0].sink.(*httpSink).post = s.post
		destinations = append(destinations, all...)
	}
	exchanges = new(atomic.Int64)
	f := Open(sharedfile.Config[Positions]{
		Path: filepath.Join(t.TempDir(), "positions.json"), Log: slog.New(slog.DiscardHandler),
		Voters: func() ([]string, bool) { return []string{"peer"}, true },
		Exchange: func(_ context.Context, _ string, mine Positions) (Positions, error) {
			exchanges.Add(1)
			return mine, nil
		},
	}, c, destinations)
	var wg sync.WaitGroup
	wg.Go(func() { f.Lead(t.Context(), func() bool { return true }) })
	t.Cleanup(wg.Wait)
	return f, exchanges
}

func TestHTTPSkipsOnlyTheRefusedEntry(t *testing.T) {
	for name, tc := range map[string]struct {
		status func([]byte) int
		want   string
	}{
		"payload": {refuseIf(400, containing("odd text")), "0 1 2payload 3 4"},
		"kind":    {refuseIf(422, containing("order.odd")), "0 1 2entry 3 4"},
		"size":    {refuseIf(413, func(body []byte) bool { return len(body) > 3000 }), "0 1 2payload 3 4"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newChain(t)
			c.add("order.paid", "0", "1")
			c.add("order.odd", `"`+strings.Repeat("odd text", 500)+`"`)
			c.add("order.paid", "3", "4")
			s := &service{status: tc.status}
			f, _ := leadServices(t, c, s)
			if got, _ := s.after(time.Minute); got != tc.want {
				t.Errorf("%s: received %s, want %s", name, got, tc.want)
			}
			if st := f.Status()[0]; st.Skipped != 1 || st.Sent != 4 || st.Failures != 0 || !strings.HasPrefix(st.LastSkipped, "entry 2: ") {
				t.Errorf("%s: %+v", name, st)
			}
		})
	}
}

func TestHTTPKeepsItsPosition(t *testing.T) {
	for _, status := range []int{207, 302, 400, 401, 403, 404, 408, 413, 415, 422, 429, 500, 503} {
		synctest.Test(t, func(t *testing.T) {
			c := newChain(t)
			c.add("order.paid", "0", "1", "2")
			s := &service{status: func([]byte) int { return status }}
			f, _ := leadServices(t, c, s)
			s.after(5 * time.Minute)
			if st := f.Status()[0]; st.Skipped != 0 || st.Behind != 3 || !strings.Contains(st.Problem, fmt.Sprint(status)) {
				t.Errorf("%d: %+v", status, st)
			}
			s.answerWith(nil)
			if got, _ := s.after(time.Minute); got != firstEntries(3) {
				t.Errorf("after %d: received %s", status, got)
			}
		})
	}
}

// TestHTTPPassingFault lets a receiver recover at each step of the search for a refused entry.
func TestHTTPPassingFault(t *testing.T) {
	for failures := range 12 {
		synctest.Test(t, func(t *testing.T) {
			c := newChain(t)
			c.add("order.paid", "0", "1", "2", "3")
			s := new(service)
			s.status = refuseIf(400, func([]byte) bool { return s.requests <= failures })
			f, _ := leadServices(t, c, s)
			if got, _ := s.after(time.Minute); !strings.HasSuffix(got, firstEntries(4)) || f.Status()[0].Skipped != 0 {
				t.Errorf("after %d failures: received %s", failures, got)
			}
		})
	}
}

func TestHTTPStopsSkipping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChain(t)
		c.add("order.paid", `"odd"`, "1")
		c.add("order.paid", slices.Repeat([]string{`"odd"`}, maxSkips+5)...)
		s := &service{status: refuseIf(400, containing("odd"))}
		f, _ := leadServices(t, c, s)
		s.after(5 * time.Minute)
		if st := f.Status()[0]; st.Skipped != maxSkips+1 || st.Behind != 5 || st.Problem == "" {
			t.Errorf("%+v", st)
		}
	})
}

// TestHTTPDistantService checks that slow answers don't shrink the batches, and that requests stay within the limits.
func TestHTTPDistantService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newChain(t)
		c.add("order.paid", slices.Repeat([]string{"1"}, 2500)...)
		c.add("order.paid", `"`+strings.Repeat("x", 900_000)+`"`, `"`+strings.Repeat("x", 1_000_000)+`"`)
		s := &service{latency: 2 * time.Second}
		s.status = refuseIf(500, func(body []byte) bool {
			return len(body) > 1_000_000 || bytes.Count(body, []byte(`"sequence"`)) > 1000
		})
		leadServices(t, c, s)
		if got, requests := s.after(time.Minute); got != firstEntries(2502)+"payload" || requests != 5 {
			t.Errorf("%d requests brought %d entries", requests, len(strings.Fields(got)))
		}
	})
}

func TestManyDestinations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hanging, seconds = 50, 20
		c := newChain(t)
		services := make([]*service, 500)
		for i := range services {
			services[i] = new(service)
			if i < hanging {
				services[i].latency = time.Hour
			}
		}
		f, exchanges := leadServices(t, c, services...)
		for range seconds {
			<-time.After(time.Second)
			c.add("order.paid", "1")
		}
		<-time.After(5 * time.Second)
		for i := hanging; i < len(services); i++ {
			got, requests := services[i].after(0)
			stored := f.Get()[fmt.Sprint("d", i)].Next
			if got != firstEntries(seconds) || stored != seconds || requests > 8 {
				t.Fatalf("destination %d is at %d, and received %s in %d requests", i, stored, got, requests)
			}
		}
		if n := exchanges.Load(); n > 2*(seconds+5) {
			t.Errorf("the voters stored the positions %d times", n)
		}
	})
}
