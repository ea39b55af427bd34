package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/test/kit/level"
)

// writes counts how often a replica's store gets a new state, and the total size of these states.
type writes struct {
	r     *replica
	last  []byte
	times int
	bytes int
}

func (w *writes) look() {
	w.r.t.Helper()
	state, err := w.r.store.State()
	if err != nil {
		w.r.t.Fatalf("state: %v", err)
	}
	if !bytes.Equal(state, w.last) {
		w.last, w.times, w.bytes = bytes.Clone(state), w.times+1, w.bytes+len(state)
	}
}

// TestStateIsSavedLazily checks that the store's copy of the state lags behind, and that no crash
// changes the state.
func TestStateIsSavedLazily(t *testing.T) {
	var logs []*raft.Log
	log := func(l *raft.Log) { logs = append(logs, l) }
	r, h := counting(t, log)
	saved := writes{r: r}
	saved.look()
	large := `{"text":"` + strings.Repeat("x", 600_000) + `"}`
	for i := range 14 {
		h.stamp += 45e9 // several minutes in total
		for _, l := range []*raft.Log{
			h.many(r.View(), 50),
			h.batch(r.View().Revision(), h.event(fmt.Sprint("large", i), large)),
			h.batch(r.View().Revision(), h.system(r.View(), fmt.Sprint("add", i), "cluster.peer.add", peer(fmt.Sprint("n", i)))),
		} {
			log(l)
			r.results(l)
			saved.look()
		}
	}
	if saved.times != 3 { // before genesis, then twice after 4 MiB of entries
		t.Errorf("the state was saved %d times", saved.times)
	}
	want := r.everything()
	crashes := []int{0, 5, 30, r.store.Unsynced()}
	if testing.Short() {
		crashes = []int{5}
	}
	for _, kept := range crashes {
		again := r.crash(kept)
		again.apply(logs...) // applied entries are skipped
		if again.everything() != want {
			t.Errorf("after a crash that kept %d steps it differs", kept)
		}
	}
	r.verify()
}

// TestChangeCostsItsEntry checks that a change of the state doesn't write more data when many
// requests are pending.
func TestChangeCostsItsEntry(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-full runs it; TestStateIsSavedLazily covers when the state is saved")
	}
	r, h := begun(t, gates.Production)
	saved := writes{r: r}
	saved.look()
	text := strings.Repeat("x", 10_000)
	waiting := 0
	// cost adds requests until the given number is pending. It returns the bytes written per
	// request.
	cost := func(until int) int {
		before, size, began := saved.bytes, 0, waiting
		for ; waiting < until; waiting++ {
			p := h.event(fmt.Sprint("request", waiting), `{"tool":"`+text+`"}`)
			p.Kind, p.Subject = "tool.execute", text[:1000]
			p.DeclaredEffect = &chain.Effect{6000}
			h.judge(r.View(), &p)
			l := h.batch(r.View().Revision(), p)
			if got := r.results(l)[0]; got.Status != fsm.Escalated {
				t.Fatalf("%+v", got)
			}
			size += len(l.Data)
			if waiting%20 == 0 {
				saved.look()
			}
		}
		return (saved.bytes - before + size) / (until - began)
	}
	few := cost(400)
	cost(1600)
	many := cost(2000)
	if many > few*3/2 {
		t.Errorf("a request costs %d bytes while few wait, and %d while 2,000 do", few, many)
	}
	if saved.times < 3 || len(r.View().Gates().Requests()) != 2000 {
		t.Errorf("the state was saved %d times, %d requests wait", saved.times, len(r.View().Gates().Requests()))
	}
}

// TestLargeStateInSnapshot checks that a snapshot is small and can be installed, even with the
// maximum number of pending requests and the maximum size of registered schemas.
func TestLargeStateInSnapshot(t *testing.T) {
	level.RaceNightly(t)
	schemas, requests, least := catalog.MaxSchemas/catalog.MaxSchema, gates.MaxOpen, 9<<20
	if testing.Short() {
		schemas, requests, least = 1, 512, 512<<10
	}
	leader, h := begun(t, gates.Development)
	schema := fmt.Sprintf(`{"description":%q}`, strings.Repeat("d", catalog.MaxSchema-20))
	for i := range schemas {
		p := h.system(leader.View(), fmt.Sprint("kind", i), "catalog.register", fmt.Sprintf(`{"kind":"my.kind%d","schema":%s,"gate":""}`, i, schema))
		if got := leader.results(h.batch(leader.View().Revision(), p))[0]; got.Status != fsm.Appended {
			t.Fatalf("%+v", got)
		}
	}
	text := strings.Repeat("x", 1000)
	for i := 0; i < requests; {
		events := make([]fsm.Proposal, 512)
		for k := range events {
			p := h.event(fmt.Sprint("request", i, text[:200]), `{"tool":"t"}`)
			p.Kind, p.Subject, p.DeclaredEffect = "tool.execute", text, &chain.Effect{9700}
			h.judge(leader.View(), &p)
			events[k], i = p, i+1
		}
		leader.results(h.batch(leader.View().Revision(), events...))
	}
	state, err := leader.View().EncodeState()
	if err != nil || len(leader.View().Gates().Requests()) != requests || len(state) < least {
		t.Fatalf("%d requests wait, the state has %d bytes, %v", len(leader.View().Gates().Requests()), len(state), err)
	}
	manifest := leader.snapshot()
	if len(manifest) > 1000 {
		t.Errorf("the snapshot has %d bytes", len(manifest))
	}
	r := newReplica(t, ledgertest.NewMemory())
	r.fetcher.peer = leader.store
	_ = r.Restore(receive(manifest)) // starts catch-up
	catchUp(r)
	if err := r.Restore(receive(manifest)); err != nil {
		t.Fatal(err)
	}
	if got, err := r.View().EncodeState(); err != nil || chain.StateDigest(got) != chain.StateDigest(state) {
		t.Errorf("the state differs from the leader's (%v)", err)
	}
}
