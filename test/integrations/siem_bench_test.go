package integrations_test

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/kills"
)

var (
	siemEntries = flag.Int("siem-entries", 100_000, "the backlog in BenchmarkOneSIEM")
	siemPhase   = flag.Duration("siem-phase", 10*time.Second, "the length of each of the six phases of BenchmarkManySIEMs")
	siemWriters = flag.Int("siem-writers", 16, "its writers, each of which submits one event after another without a pause")
)

// siemBench is a cluster of three nodes, and a receiver that counts entries. It never answers at the path /hang.
type siemBench struct {
	*kills.Cluster
	b        *testing.B
	dir      string
	receiver *httptest.Server
	term     uint64 // at the start
	changes  int
	events   atomic.Int64
	arrived  atomic.Int64

	mu sync.Mutex // guards the fields below
	// first and last are times of requests. lag is the greatest age of an entry on its arrival.
	first, last time.Time
	lag         time.Duration
}

func startSIEMBench(b *testing.B) *siemBench {
	s := &siemBench{b: b, dir: b.TempDir()}
	s.receiver = httptest.NewServer(s)
	b.Cleanup(s.receiver.Close)
	s.write("headers", "Authorization: Bearer secret")
	s.write("forward.yaml", "{}")
	s.Cluster = kills.Start(b, "--forward", filepath.Join(s.dir, "forward.yaml"))
	status, err := s.Client.Status(b.Context())
	must(b, err)
	s.term = status.Term
	return s
}

var entryTime = regexp.MustCompile(`20\d\d-[-\d]+T[\d:.]+Z`)

func (s *siemBench) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	body := make([]byte, r.ContentLength)
	if _, err := io.ReadFull(r.Body, body); err != nil {
		return
	}
	if r.URL.Path == "/hang" {
		<-r.Context().Done()
		return
	}
	oldest, err := time.Parse(time.RFC3339, string(entryTime.Find(body[:min(len(body), 500)])))
	if err != nil {
		s.b.Error(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = time.Now()
	if s.first.IsZero() {
		s.first = s.last
	}
	s.lag = max(s.lag, s.last.Sub(oldest))
	s.arrived.Add(int64(bytes.Count(body, []byte("marker "))))
}

func (s *siemBench) write(name, text string) {
	must(s.b, os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
}

// configure replaces the destinations, and waits until all nodes have recorded that.
func (s *siemBench) configure(destinations string) {
	s.write("forward.yaml", destinations)
	s.changes++
	await(s.b, "the nodes to record their destinations", func() bool {
		recorded := 0
		for _, err := range s.Client.List(s.b.Context(), client.ListQuery{Filter: chain.Filter{Kind: "boot.config"}}) {
			must(s.b, err)
			recorded++
		}
		return recorded >= 3*(s.changes+1)
	})
}

// expect waits for a number of entries since its last call, and returns the time from the first request to the last.
func (s *siemBench) expect(entries int64) time.Duration {
	await(s.b, "all entries", func() bool { return s.arrived.Load() >= entries })
	s.mu.Lock()
	defer s.mu.Unlock()
	if got := s.arrived.Swap(0); got != entries {
		status, err := s.Client.Status(s.b.Context())
		must(s.b, err)
		s.b.Errorf("%d entries arrived, want %d; there were %d elections", got, entries, status.Term-s.term)
	}
	took := s.last.Sub(s.first)
	s.first = time.Time{}
	return took
}

// BenchmarkOneSIEM measures how fast one destination works off a backlog.
func BenchmarkOneSIEM(b *testing.B) {
	const batch = 1000
	s := startSIEMBench(b)
	for s.events.Load() < int64(*siemEntries) {
		var events []chain.Event
		for range batch {
			events = append(events, customerEvent("acme", int(s.events.Add(1))))
		}
		for _, result := range s.Client.AppendBatch(b.Context(), events) {
			must(b, result.Err)
		}
	}
	for _, format := range []string{"json", "datadog", "splunk", "otlp"} {
		s.configure(fmt.Sprintf("%s: {http: %q, format: %[1]s, headers-file: headers, filter: {workspace: acme}}", format, s.receiver.URL))
		took := s.expect(s.events.Load())
		b.ReportMetric(float64(s.events.Load()-batch)/took.Seconds(), format+"-entries/s") // the clock starts after the first batch
	}
}

const customers, hangingCustomers = 500, 50

// BenchmarkManySIEMs compares the rate of writes with and without a destination per customer, in turns.
func BenchmarkManySIEMs(b *testing.B) {
	const turns = 3
	s := startSIEMBench(b)
	var destinations strings.Builder
	for i := range customers {
		url := s.receiver.URL
		if i < hangingCustomers {
			url += "/hang"
		}
		fmt.Fprintf(&destinations, "c%d: {http: %q, format: json, headers-file: headers, filter: {workspace: c%[1]d, time_from: NOW}}\n", i, url)
	}
	var with, without float64
	for range turns {
		before, _ := s.load("without")
		s.configure(strings.ReplaceAll(destinations.String(), "NOW", time.Now().UTC().Format(time.RFC3339Nano)))
		rate, deliverable := s.load("with")
		s.expect(deliverable)
		s.configure("{}")
		s.receiver.CloseClientConnections()
		without += before / turns
		with += rate / turns
	}
	b.ReportMetric(without, "writes/s-without")
	b.ReportMetric(100*with/without, "%-kept")
	b.ReportMetric(s.lag.Seconds(), "s-worst-lag")
}

// load writes to all customers for one phase. deliverable counts the events of those whose receiver answers.
func (s *siemBench) load(name string) (rate float64, deliverable int64) {
	const warmUp = 3 * time.Second // until the destinations send
	var measured, answered atomic.Int64
	began := time.Now()
	var wg sync.WaitGroup
	for range *siemWriters {
		wg.Go(func() {
			for time.Since(began) < warmUp+*siemPhase {
				n := int(s.events.Add(1))
				if _, err := s.Client.Append(s.b.Context(), customerEvent(fmt.Sprint("c", n%customers), n)); err != nil {
					s.b.Error(err)
					return
				}
				if n%customers >= hangingCustomers {
					answered.Add(1)
				}
				if time.Since(began) > warmUp {
					measured.Add(1)
				}
			}
		})
	}
	<-time.After(warmUp)
	before := s.processorTime()
	wg.Wait()
	used := s.processorTime() - before
	rate = float64(measured.Load()) / siemPhase.Seconds()
	s.b.Logf("%s destinations: %.0f writes/s, for which the nodes used %.2f cores", name, rate, used.Seconds()/siemPhase.Seconds())
	return rate, answered.Load()
}

// processorTime returns the sum of all nodes, on Linux.
func (s *siemBench) processorTime() (sum time.Duration) {
	for _, n := range s.Nodes() {
		pid, err := s.PID(n.Name)
		must(s.b, err)
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		must(s.b, err)
		for _, field := range strings.Fields(string(stat))[13:15] { // utime and stime
			ticks, err := strconv.Atoi(field)
			must(s.b, err)
			sum += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return sum
}
