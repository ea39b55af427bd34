package bench_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/exonode/exonode/chaos/bench"
)

// steady is a peer that takes a fixed time per event.
type steady struct {
	name    string
	latency time.Duration
	streams bool // and takes batches
	loses   bool
	fails   error
	turns   *[]string
	stored  atomic.Uint64
	closed  bool
}

func (s *steady) system() bench.System {
	return bench.System{Name: s.name, Start: func(context.Context, string, int) (bench.Peer, error) { return s, nil }}
}

func (s *steady) Version() string { return s.name + " 1.0" }
func (s *steady) PIDs() []int     { return nil }
func (s *steady) Close() error    { s.closed = true; return nil }

func (s *steady) store() error {
	time.Sleep(s.latency) // in a bubble
	if !s.loses {
		s.stored.Add(1)
	}
	return s.fails
}

func (s *steady) Connect(_ context.Context, writers int, _ []byte) (bench.Conn, error) {
	if s.turns != nil {
		*s.turns = append(*s.turns, fmt.Sprint(s.name, writers))
	}
	c := bench.Conn{Submit: func(context.Context, int, string) error { return s.store() }, Close: func() error { return nil }}
	if s.streams {
		c.Batch = func(_ context.Context, ids []string) error {
			s.stored.Add(uint64(len(ids) - 1))
			return s.store()
		}
		c.Stream = func(_ context.Context, ids iter.Seq[string], acked func()) error {
			for range ids {
				if err := s.store(); err != nil {
					return err
				}
				acked()
			}
			return nil
		}
	}
	return c, nil
}

func (s *steady) Check(_ context.Context, acknowledged uint64) error {
	if n := s.stored.Load(); n != acknowledged {
		return fmt.Errorf("it has %d of %d events", n, acknowledged)
	}
	return nil
}

func contestConfig(t *testing.T) bench.Config {
	// No event ends exactly when a measurement begins or ends.
	return bench.Config{Dir: t.TempDir(), Duration: 101 * time.Millisecond, Writers: []int{4}, Payload: 256, Only: []string{
		"client=go/to=leader/gate=yes", "client=go-stream/to=leader/gate=yes",
	}}
}

func TestAlternate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var turns []string
		a := &steady{name: "a", latency: time.Millisecond / 2, streams: true, turns: &turns}
		b := &steady{name: "b", latency: time.Millisecond, turns: &turns}
		c, err := bench.Alternate(t.Context(), contestConfig(t), 2, a.system(), b.system())
		if err != nil {
			t.Fatal(err)
		}
		if got, want := strings.Join(turns, " "), "a4 b4 b4 a4 a1 b1 b1 a1"; got != want {
			t.Errorf("turns: %s, want %s", got, want)
		}
		result := func(name string, rate, latency float64, ratio *bench.Ratio) *bench.Result {
			return &bench.Result{System: name, PerSecond: rate, Slowest: rate, Fastest: rate, P50: ms(latency), P99: ms(latency), Ratio: ratio}
		}
		want := [][]*bench.Result{
			{result("a", 8000, .5, nil), result("b", 4000, 1, &bench.Ratio{PerSecond: 2, P50: .5, PairedRate: bench.Estimate{Mean: 2, Low: 2, High: 2}})},
			{result("a", 2000, .5, nil), nil},
		}
		var got [][]*bench.Result
		for _, h := range c.Heats {
			got = append(got, h.Results)
		}
		if d := cmp.Diff(want, got, cmpopts.EquateApprox(1e-9, 0)); d != "" {
			t.Errorf("results (-want +got):\n%s", d)
		}
	})
}

func TestAlternateCells(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		measure := func(roundTrip float64) (*bench.Contest, error) {
			a, b := &steady{name: "a", latency: time.Millisecond, streams: true}, &steady{name: "b", latency: time.Millisecond}
			cell := bench.Cell{Client: bench.HTTPBatch, Target: bench.Leader, Writers: 2, Batch: 10, RoundTrip: ms(roundTrip)}
			return bench.AlternateCells(t.Context(), contestConfig(t), 1, []bench.Cell{cell}, a.system(), b.system())
		}
		c, err := measure(1)
		if err != nil {
			t.Fatal(err)
		}
		want := []*bench.Result{{System: "a", PerSecond: 20_000, Slowest: 20_000, Fastest: 20_000, P50: ms(1), P99: ms(1)}, nil}
		if d := cmp.Diff(want, c.Heats[0].Results, cmpopts.EquateApprox(1e-9, 0)); d != "" {
			t.Errorf("results (-want +got):\n%s", d)
		}
		if _, err := measure(1.5); err == nil || !strings.Contains(err.Error(), "below the round trip") {
			t.Errorf("a system that answers before a round trip: %v", err)
		}
	})
}

// TestEventsPerRound checks that every kind of writer stops after exactly the number of events.
func TestEventsPerRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &steady{name: "a", latency: time.Millisecond, streams: true}
		cfg := contestConfig(t)
		cfg.Duration = time.Hour
		cfg.Events = 1003
		cells := []bench.Cell{
			{Client: bench.GoClient, Writers: 4}, {Client: bench.GoStream, Writers: 1},
			{Client: bench.HTTPBatch, Target: bench.Leader, Writers: 2, Batch: 10},
		}
		if _, err := bench.AlternateCells(t.Context(), cfg, 2, cells, a.system()); err != nil || a.stored.Load() != 3*2*1003 {
			t.Errorf("%d events, %v; want 1,003 in each of 6 rounds", a.stored.Load(), err)
		}
	})
}

func TestAlternateFails(t *testing.T) {
	broken := errors.New("broken")
	for want, other := range map[string]bench.System{
		"check b: it has 0 of": (&steady{name: "b", latency: time.Millisecond, loses: true}).system(),
		"event 0: broken":      (&steady{name: "b", latency: time.Millisecond, fails: broken}).system(),
		"start b: broken":      {Name: "b", Start: func(context.Context, string, int) (bench.Peer, error) { return nil, broken }},
	} {
		synctest.Test(t, func(t *testing.T) {
			a, cfg := &steady{name: "a", latency: time.Millisecond}, contestConfig(t)
			if _, err := bench.Alternate(t.Context(), cfg, 1, a.system(), other); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			}
			if left, err := os.ReadDir(cfg.Dir); !a.closed || len(left) > 0 || err != nil {
				t.Errorf("%s: closed %t, left %v, %v", want, a.closed, left, err)
			}
		})
	}
}

func TestPrintContest(t *testing.T) {
	heat := func(client bench.Client, writers int, results ...*bench.Result) bench.Heat {
		c := bench.Cell{Client: client, Target: bench.Leader, Gated: true, Writers: writers}
		return bench.Heat{Cell: c, Name: c.Name(), Results: results}
	}
	ours := &bench.Result{System: "new", PerSecond: 40_000, Slowest: 38_000, Fastest: 42_000, P50: ms(20), P99: ms(50), NodeCPU: 30, ClientCPU: 6.5, Sustained: 30_000}
	c := &bench.Contest{
		Setting: setting(), Rounds: 2,
		Systems: []bench.Entrant{
			{Name: "new", Version: "exonode 2", Check: &bench.Check{Acknowledged: 900, InChain: 900, ReadBack: 12, Heads: 3, Size: 932}},
			{Name: "old", Version: "other 1"},
		},
		Heats: []bench.Heat{
			heat(bench.GoClient, 1024, ours, &bench.Result{
				System: "old", PerSecond: 20_000, Slowest: 18_000, Fastest: 22_000, P50: ms(50), P99: ms(90), NodeCPU: 60, ClientCPU: 7,
				Ratio: &bench.Ratio{PerSecond: 2, P50: .4, NodeCPU: .5},
			}),
			heat(bench.GoStream, 1, ours, nil),
		},
	}
	golden(t, map[string]func(io.Writer) error{"contest.txt": c.Text, "contest.markdown": c.Markdown, "contest.json": asJSON(c)})
}

// TestPrintPeers prints a contest after a trip through JSON. The best durable peer differs between the
// rows, and is never the fastest system.
func TestPrintPeers(t *testing.T) {
	heat := func(c bench.Cell, rates ...float64) bench.Heat {
		h := bench.Heat{Cell: c, Results: make([]*bench.Result, len(rates))}
		for i, rate := range rates {
			if rate > 0 {
				h.Results[i] = &bench.Result{PerSecond: rate, Slowest: rate, Fastest: rate, P50: ms(float64(1+i*i*4) / 2), P99: ms(1234)}
				h.Results[i].Sustained = rate * float64(6+i) / 10
			}
		}
		ours, old := h.Results[0], h.Results[1]
		ours.NodeCPU, ours.ClientCPU, ours.PeakMemory, ours.DiskPerEvent = 40, 4, 210e6, 245
		old.NodeCPU, old.ClientCPU, old.PeakMemory, old.DiskPerEvent = 50, 4, 200e6, 240
		old.Ratio = &bench.Ratio{PairedRate: bench.Estimate{Mean: 1, Low: .9, High: 1.11}, PairedNodeCPU: bench.Estimate{Mean: .8, Low: .78, High: .82}}
		return h
	}
	saved := &bench.Contest{
		Setting: setting(), Rounds: 1,
		Systems: []bench.Entrant{
			{Name: "new", Version: "5", Check: new(bench.Check)}, {Name: "old", Version: "4", Check: new(bench.Check)},
			{Name: "a", Version: "3", DurablePeer: true, RejectsDuplicates: true}, {Name: "b & c", Version: "2", DurablePeer: true}, {Name: "unsafe", Version: "1"},
		},
		Heats: []bench.Heat{
			heat(bench.Cell{Client: bench.GoClient, Writers: 1, RoundTrip: ms(20)}, 48, 24, 40, 32, 50),
			heat(bench.Cell{Client: bench.HTTPBatch, Writers: 4, Batch: 1000}, 30_000, 40_000, 100, 60_000, 90_000),
			heat(bench.Cell{Client: bench.GoStream, Writers: 1, Mixed: true}, 1000, 1000, 0, 0, 2000),
		},
	}
	var text bytes.Buffer
	c := new(bench.Contest)
	if err := errors.Join(asJSON(saved)(&text), json.Unmarshal(text.Bytes(), c)); err != nil {
		t.Fatal(err)
	}
	golden(t, map[string]func(io.Writer) error{"peers.markdown": c.Markdown, "peers.svg": c.SVG})
}
