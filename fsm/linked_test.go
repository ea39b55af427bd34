package fsm_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger"
)

// stagedMachine is a state machine with a ledger on disk, which watches the second stage.
type stagedMachine struct {
	*fsm.FSM
	store *ledger.Store
	fatal error
	// linked counts the entries that the stage has got, and busy is its time.
	linked int
	busy   time.Duration
}

// newStagedMachine returns a machine that has applied the logs. Unless staged is set, the commits do all the work.
func newStagedMachine(t testing.TB, staged bool, logs ...*raft.Log) *stagedMachine {
	store, err := ledger.Create(t.TempDir()+"/ledger", ledger.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	m := &stagedMachine{store: store}
	cfg := fsm.Config{Store: store, Staging: store, ChainID: testID, Fatal: func(err error) { m.fatal = err }, Logger: testLogger()}
	if staged {
		cfg.Linked = func(entries []fsm.Sealing) {
			began := time.Now()
			store.Prepare(entries)
			m.busy += time.Since(began)
			m.linked += len(entries)
		}
	}
	if m.FSM, err = fsm.New(cfg); err != nil {
		t.Fatal(err)
	}
	m.ApplyBatch(logs)
	return m
}

// stagedAndPlain returns two machines with the same genesis.
func stagedAndPlain(t testing.TB) (staged, plain *stagedMachine, h *history) {
	h = newHistory(t)
	logs := []*raft.Log{h.servers("n1"), h.genesis(gates.Development)}
	return newStagedMachine(t, true, logs...), newStagedMachine(t, false, logs...), h
}

// gatedCommand returns a command with new events of 256 bytes.
func (h *history) gatedCommand(v *fsm.View, size int) *raft.Log {
	events := make([]fsm.Proposal, size)
	for i := range events {
		events[i] = h.event(fmt.Sprintf("%08d-%08d", h.index, i), fmt.Sprintf(`{"tool":"%0245d"}`, i))
		events[i].Kind = "tool.execute"
		h.judge(v, &events[i])
	}
	return h.batch(1, events...)
}

func TestStagesGiveTheSameChain(t *testing.T) {
	staged, plain, h := stagedAndPlain(t)
	for _, c := range []struct{ size, linked int }{{1, 0}, {100, 0}, {512, 1024}, {500, 960}, {1, 0}} {
		size := c.size
		staged.linked = 0
		logs := []*raft.Log{h.gatedCommand(plain.View(), size), h.gatedCommand(plain.View(), size)}
		staged.ApplyBatch(logs)
		plain.ApplyBatch(logs)
		if got, want := staged.store.Meta(), plain.store.Meta(); got != want {
			t.Fatalf("commands of %d: got %+v, want %+v", size, got, want)
		}
		if staged.linked != c.linked {
			t.Errorf("commands of %d: the stage got %d entries, want %d", size, staged.linked, c.linked)
		}
	}

	valid := h.gatedCommand(plain.View(), 1000)
	unreadable := &raft.Log{Index: valid.Index + 1, Term: valid.Term, Data: []byte{0xff}}
	staged.ApplyBatch([]*raft.Log{valid, unreadable})
	if staged.fatal == nil || staged.store.Meta() != plain.store.Meta() {
		t.Errorf("after a halt with %v, the store has %+v", staged.fatal, staged.store.Meta())
	}
}

// BenchmarkStages applies the same commands with and without the second stage, in turns. It needs two idle cores.
func BenchmarkStages(b *testing.B) {
	const size = 1000
	staged, plain, h := stagedAndPlain(b)
	first := plain.View().Head().Size
	var took [2]time.Duration
	for b.Loop() {
		logs := []*raft.Log{h.gatedCommand(plain.View(), size)}
		for i, m := range []*stagedMachine{plain, staged} {
			began := time.Now()
			m.ApplyBatch(logs)
			took[i] += time.Since(began)
		}
	}
	events := float64(b.N * size)
	if got := staged.View().Head().Size - first; float64(got) != events {
		b.Fatalf("%d entries for %.0f events", got, events)
	}
	b.ReportMetric(float64(took[0])/events, "alone-ns/event")
	b.ReportMetric(float64(took[1])/events, "first-ns/event")
	b.ReportMetric(float64(staged.busy)/events, "second-ns/event")
}
