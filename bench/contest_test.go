package bench_test

import (
	"context"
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

	"github.com/exonode/exonode/bench"
)

// steady is a peer that takes a fixed time per event.
type steady struct {
	name    string
	latency time.Duration
	streams bool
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
			{result("a", 8000, .5, nil), result("b", 4000, 1, &bench.Ratio{PerSecond: 2, P50: .5})},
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
	ours := &bench.Result{System: "new", PerSecond: 40_000, Slowest: 38_000, Fastest: 42_000, P50: ms(20), P99: ms(50), NodeCPU: 30, ClientCPU: 6.5}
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
