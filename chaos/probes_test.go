package chaos

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// memoryChain is a target whose nodes share a chain in memory.
type memoryChain struct {
	mu      sync.Mutex
	hashes  []chain.Hash
	written byte
	// failing has the error of each node that doesn't take writes, and unreadable that of reads.
	failing    map[string]error
	unreadable error
	told       []string
}

func (m *memoryChain) nodes() []string { return []string{"n1", "n2"} }

func (m *memoryChain) write(_ context.Context, node string) (ack, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.failing[node]; err != nil {
		return ack{}, err
	}
	m.written++
	m.hashes = append(m.hashes, chain.Hash{1, m.written})
	return ack{Sequence: uint64(len(m.hashes) - 1), Hash: chain.Hash{1, m.written}}, nil
}

func (m *memoryChain) read(context.Context) (uint64, func(uint64) (chain.Hash, error), error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	hashes, err := slices.Clone(m.hashes), m.unreadable
	return uint64(len(hashes)), func(sequence uint64) (chain.Hash, error) { return hashes[sequence], err }, nil
}

func (m *memoryChain) change(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// probing runs a test with probes that are switched on. after lets time pass, and returns their report.
func probing(t *testing.T, test func(t *testing.T, m *memoryChain, p *probes, after func(time.Duration) Probes)) {
	synctest.Test(t, func(t *testing.T) {
		m := &memoryChain{failing: make(map[string]error)}
		p := newProbes(func(_ time.Time, text string) { m.change(func() { m.told = append(m.told, text) }) })
		go p.run(t.Context(), m)
		p.turn(true)
		test(t, m, p, func(d time.Duration) Probes {
			<-time.After(d)
			synctest.Wait()
			return p.report(time.Now())
		})
	})
}

func TestProbesCountEachNode(t *testing.T) {
	probing(t, func(t *testing.T, m *memoryChain, p *probes, after func(time.Duration) Probes) {
		after(time.Second)
		m.change(func() {
			m.failing = map[string]error{"n1": &api.Error{Code: api.NoLeader}, "n2": context.DeadlineExceeded}
		})
		p.recount(time.Now())
		after(time.Second)
		m.change(func() { delete(m.failing, "n2") })
		got := after(time.Second)
		if got.Nodes["n1"] != (Counts{Refused: 10}) || got.Nodes["n2"] != (Counts{Acknowledged: 5, Unconfirmed: 5}) {
			t.Errorf("counts: %+v", got.Nodes)
		}
		if want := []string{"writes resume after 1.2 s"}; !slices.Equal(m.told, want) {
			t.Errorf("timeline: %q, want %q", m.told, want)
		}
		p.turn(false)
		if got := after(2 * shown); got.Acknowledged != 15 || got.Found != 15 || got.Lost != 0 || len(got.Seconds) != 0 {
			t.Errorf("after the probes were switched off: %+v", got)
		}
	})
}

// A cluster that forgets acknowledged writes is caught, even if they were read back before.
func TestProbesFindLostWrites(t *testing.T) {
	probing(t, func(t *testing.T, m *memoryChain, p *probes, after func(time.Duration) Probes) {
		if got := after(1550 * time.Millisecond); got.Found != 14 || got.Lost != 0 {
			t.Fatalf("before the loss: %+v", got)
		}
		m.change(func() { m.hashes = m.hashes[:3] })
		after(time.Second)
		p.turn(false)
		if got := after(time.Second); got.Lost != 11 || got.Found != got.Acknowledged-11 {
			t.Errorf("after 11 entries were dropped: %+v", got)
		}
	})
}

func TestProbesSayWhatPreventsThem(t *testing.T) {
	probing(t, func(t *testing.T, m *memoryChain, _ *probes, after func(time.Duration) Probes) {
		m.change(func() { m.unreadable = &api.Error{Code: api.Unauthorized, Message: "no reader"} })
		if got := after(time.Second); !strings.Contains(got.Problem, "no reader") || got.Found+got.Lost != 0 || !got.On {
			t.Errorf("without the right to read: %+v", got)
		}
		m.change(func() { m.failing["n1"] = &api.Error{Code: api.Escalated, Message: "needs approval"} })
		if got := after(time.Minute); !strings.Contains(got.Problem, "needs approval") || got.On || got.Nodes["n1"].Refused != 1 {
			t.Errorf("under a policy that holds them: %+v", got)
		}
	})
}
