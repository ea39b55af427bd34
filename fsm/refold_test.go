package fsm_test

import (
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

// TestRebuildAtEveryManifest rebuilds a ledger up to each earlier position, and applies the log again. The
// envelopes that later entries redact are gone by then, among them that of a request that is still pending.
func TestRebuildAtEveryManifest(t *testing.T) {
	h := newHistory(t)
	h.governed, h.who = true, "sven"
	h.approvals = []gates.Approval{{Workspace: "app", Kind: "agent.exit", Needs: gates.Needs{Count: 1, Roles: []gates.Role{gates.Approver}, TTL: time.Hour}}}
	leader := newReplica(t, ledgertest.NewMemory())
	logs, manifests := []*raft.Log{h.servers("n1"), h.genesis(gates.Production)}, [][]byte{nil}
	for _, l := range logs {
		leader.apply(l)
		manifests = append(manifests, leader.snapshot())
	}
	apply := func(p fsm.Proposal, want fsm.Status) uint64 {
		t.Helper()
		logs = append(logs, h.batch(leader.View().Revision(), p))
		got := leader.results(logs[len(logs)-1])[0]
		if got.Status != want {
			t.Fatalf("%+v, want status %v", got, want)
		}
		manifests = append(manifests, leader.snapshot())
		return got.Sequence
	}
	p := h.event("a", `{"secret":1}`)
	h.judge(leader.View(), &p)
	request := apply(p, fsm.Escalated)
	apply(h.approve(leader.View(), request), fsm.Appended)
	event := apply(h.granted(leader, request), fsm.Appended)
	for _, target := range []uint64{request, event} {
		redaction := h.redact(leader.View(), target)
		redaction.Principal = "olga"
		h.judge(leader.View(), &redaction)
		apply(redaction, fsm.Appended)
	}

	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	options := ledger.Options{FS: vfs.NewMem(), CacheBytes: 1 << 20, MemTableBytes: 256 << 10}
	finish := func(store *ledger.Store, err error) {
		t.Helper()
		must(err)
		defer store.Close()
		f, err := fsm.New(fsm.Config{Store: store, Staging: store, ChainID: testID, NodeID: "n2", Fatal: func(err error) { t.Error(err) }, Logger: testLogger()})
		must(err)
		for _, l := range logs {
			f.ApplyBatch([]*raft.Log{l})
		}
		must(fsm.Inspect(store, store, testID, manifests[len(manifests)-1]))
		for _, seq := range []uint64{request, event} {
			r, err := store.Record(seq)
			must(err)
			if r.Beside != nil || seq == event && r.Envelope != nil {
				t.Errorf("entry %d has its payload again", seq)
			}
		}
		if slot, _, err := store.Find(p.Key()); err != nil || slot != (chain.Slot{State: fsm.Sealed, Sequence: event}) {
			t.Errorf("the event has slot %v (%v)", slot, err)
		}
	}
	finish(ledger.Create("ledger", options))
	for i, manifest := range manifests {
		refold, err := fsm.NewRefold(testID, manifest)
		must(err)
		must(ledger.Rebuild("ledger", options, refold, func(uint64) {}))
		store, err := ledger.Open("ledger", options)
		must(err)
		must(fsm.Inspect(store, store, testID, manifest))
		if i+1 < len(manifests) && !errors.Is(fsm.Inspect(store, store, testID, manifests[i+1]), fsm.ErrDiverged) {
			t.Errorf("the store of manifest %d isn't behind the next one", i)
		}
		finish(store, nil)
	}
}
