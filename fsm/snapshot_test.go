package fsm_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

// grow appends n entries, some of which change the state.
func grow(r *replica, h *history, n int) {
	r.t.Helper()
	for range n {
		size := r.store.Meta().Head.Size
		p := h.event(fmt.Sprint("e", size), fmt.Sprintf(`{"n":%d}`, size))
		if size%7 == 0 {
			p = h.system(r.View(), fmt.Sprint("s", size), "cluster.peer.add", peer(fmt.Sprint("n", size)))
		}
		if got := r.results(h.batch(r.View().Revision(), p))[0]; got.Status != fsm.Appended {
			r.t.Fatalf("%+v", got)
		}
	}
}

// catchUp runs catch-up until nothing is left to fetch.
func catchUp(r *replica) {
	r.t.Helper()
	if err := r.catchup.Attempt(testContext); err != nil {
		r.t.Fatalf("catch-up: %v", err)
	}
}

func install(r *replica, manifest []byte, index uint64) (fsm.Decision, error) {
	return r.Admit(fsm.Install{LastLogIndex: index, LastLogTerm: 1, Manifest: manifest})
}

func TestSnapshotIsFlushedFirst(t *testing.T) {
	r, h := begun(t, gates.Development)
	grow(r, h, 20)
	manifest := r.snapshot()
	if n := r.store.Unsynced(); n != 0 {
		t.Errorf("%d steps are not durable", n)
	}
	m, err := fsm.DecodeManifest(manifest)
	if err != nil {
		t.Fatal(err)
	}
	meta := r.store.Meta()
	if m.Head != meta.Head || m.Root != meta.Root || m.Applied != meta.Applied || m.AppliedTerm != meta.AppliedTerm || m.ChainID != testID {
		t.Errorf("manifest %+v, the store has %+v", m, meta)
	}
	s, err := r.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	fault := errors.New("disk on fire")
	r.store.FailNext(ledgertest.OpFlush, false, fault)
	if out := new(sink); !errors.Is(s.Persist(out), fault) || out.Len() > 0 || out.closed {
		t.Error("persisted without a flush")
	}
}

func TestSnapshotIsOfItsMoment(t *testing.T) {
	r, h := begun(t, gates.Development)
	s, err := r.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	size := r.store.Meta().Head.Size
	grow(r, h, 10)
	out := new(sink)
	if err := s.Persist(out); err != nil {
		t.Fatal(err)
	}
	m, err := fsm.DecodeManifest(out.Bytes())
	if err != nil || m.Head.Size != size {
		t.Errorf("manifest of %d entries (%v), there were %d", m.Head.Size, err, size)
	}
}

func TestRestoreOfWhatIsThere(t *testing.T) {
	r, h := begun(t, gates.Development)
	grow(r, h, 20)
	manifest := r.snapshot()
	before := r.everything()
	rc := receive(manifest)
	if err := r.Restore(wrapped{wrapped{rc}}); err != nil {
		t.Fatal(err)
	}
	if rc.confirmed != 1 || r.store.Unsynced() != 0 {
		t.Errorf("confirmed %d times, %d steps not durable", rc.confirmed, r.store.Unsynced())
	}
	if r.everything() != before {
		t.Error("it has changed something")
	}
}

// TestInstallOfALaterRaftEpoch checks that an applied index doesn't hide the same index of a later
// raft epoch. Raft's numbering restarts with each epoch.
func TestInstallOfALaterRaftEpoch(t *testing.T) {
	r, h := begun(t, gates.Development)
	leader := r.crash(r.store.Unsynced())
	grow(leader, h, 5)
	m, err := fsm.DecodeManifest(leader.snapshot())
	if err != nil {
		t.Fatal(err)
	}
	m.RaftEpoch, m.Applied = 1, 1
	manifest, err := m.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	r.fetcher.peer = leader.store
	var catching *fsm.CatchingUp
	if got, err := install(r, manifest, 1); got != fsm.NotReady || !errors.As(err, &catching) {
		t.Fatalf("admit: %v %v", got, err)
	}
	catchUp(r)
	if got, err := install(r, manifest, 1); got != fsm.ReadyToInstall {
		t.Fatalf("admit: %v %v", got, err)
	}
	if err := r.Restore(receive(manifest)); err != nil || r.store.Meta().RaftEpoch != 1 {
		t.Errorf("%v, raft epoch %d", err, r.store.Meta().RaftEpoch)
	}
}

func TestRestoreNeverGoesBack(t *testing.T) {
	r, h := begun(t, gates.Development)
	manifest := r.snapshot()
	index := h.index
	grow(r, h, 5)
	before := r.everything()
	rc := receive(manifest)
	if err := r.Restore(rc); !errors.Is(err, fsm.ErrGoingBack) || rc.confirmed != 0 {
		t.Errorf("%v, confirmed %d times", err, rc.confirmed)
	}
	// The transport doesn't pass such a request to raft.
	if got, err := install(r, manifest, index); got != fsm.AlreadyApplied || err != nil {
		t.Errorf("admit: %v %v", got, err)
	}
	if r.everything() != before || r.fatal != nil {
		t.Error("something has changed")
	}
}

func TestRestoreWhileNothingIsStaged(t *testing.T) {
	leader, h := begun(t, gates.Development)
	grow(leader, h, 20)
	manifest := leader.snapshot()
	r := newReplica(t, ledgertest.NewMemory())
	r.fetcher.peer = leader.store
	rc := receive(manifest)
	err := r.Restore(rc)
	var catching *fsm.CatchingUp
	if !errors.As(err, &catching) || catching.Have != 0 || catching.Want != 23 || rc.confirmed != 0 {
		t.Fatalf("%v, confirmed %d times", err, rc.confirmed)
	}
	if have, want, ok := r.catchup.Progress(); !ok || have != 0 || want != 23 {
		t.Errorf("progress %d of %d, %v", have, want, ok)
	}
	// Restore has set the target.
	catchUp(r)
	if _, _, ok := r.catchup.Progress(); ok {
		t.Error("it is still at it")
	}
	if got, err := install(r, manifest, h.index); got != fsm.ReadyToInstall || err != nil {
		t.Fatalf("admit: %v %v", got, err)
	}
	rc = receive(manifest)
	if err := r.Restore(rc); err != nil || rc.confirmed != 1 {
		t.Fatalf("%v, confirmed %d times", err, rc.confirmed)
	}
	if r.everything() != leader.everything() {
		t.Error("it differs from the leader")
	}
	r.verify()
}

func TestAdmit(t *testing.T) {
	leader, h := begun(t, gates.Development)
	var logs []*raft.Log
	for i := range 6 {
		logs = append(logs, h.batch(1, h.event(fmt.Sprint(i), "{}")))
	}
	leader.apply(logs[:3]...)
	manifest, index := leader.snapshot(), logs[2].Index
	leader.apply(logs[3:]...)

	behind := func(n int) *replica {
		r, g := begun(t, gates.Development)
		if g.index+1 != logs[0].Index {
			t.Fatal("another history")
		}
		r.apply(logs[:n]...)
		r.fetcher.peer = leader.store
		return r
	}
	holds := func(uint64, uint64) bool { return true }
	tests := map[string]struct {
		applied int
		install fsm.Install
		want    fsm.Decision
		started bool
	}{
		"far behind":        {0, fsm.Install{LastLogIndex: index}, fsm.NotReady, true},
		"in the log":        {0, fsm.Install{LastLogIndex: index, Holds: holds}, fsm.AlreadyApplied, false},
		"exactly there":     {3, fsm.Install{LastLogIndex: index}, fsm.AlreadyApplied, false},
		"only no-ops lack":  {3, fsm.Install{LastLogIndex: index + 2}, fsm.ReadyToInstall, false},
		"beyond":            {5, fsm.Install{LastLogIndex: index}, fsm.AlreadyApplied, false},
		"beyond, confused":  {5, fsm.Install{LastLogIndex: index + 9}, fsm.NotReady, false},
		"damaged":           {0, fsm.Install{LastLogIndex: index, Manifest: manifest[:50]}, fsm.NotReady, false},
		"damaged and there": {3, fsm.Install{LastLogIndex: index, Manifest: []byte{}}, fsm.NotReady, false},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			r := behind(test.applied)
			if test.install.Manifest == nil {
				test.install.Manifest = manifest
			}
			before := r.everything()
			got, err := r.Admit(test.install)
			if got != test.want || (err != nil) != (test.want == fsm.NotReady) {
				t.Errorf("%v, %v", got, err)
			}
			if _, _, ok := r.catchup.Progress(); ok != test.started {
				t.Errorf("catch-up is at it: %v", ok)
			}
			if r.everything() != before || r.fatal != nil {
				t.Error("something has changed")
			}
		})
	}
}

// TestRestoreWithoutNewEntries covers log entries that add nothing to the chain. The manifest then
// differs only in the applied index.
func TestRestoreWithoutNewEntries(t *testing.T) {
	leader, h := begun(t, gates.Development)
	again := h.event("a", "{}")
	first, second := h.batch(1, again), h.batch(1, again)
	leader.apply(first)
	r, _ := begun(t, gates.Development)
	r.apply(first)
	leader.apply(second)
	if got, err := install(r, leader.snapshot(), h.index); got != fsm.ReadyToInstall || err != nil {
		t.Fatalf("admit: %v %v", got, err)
	}
	if err := r.Restore(receive(leader.snapshot())); err != nil {
		t.Fatal(err)
	}
	if r.everything() != leader.everything() {
		t.Error("it differs from the leader")
	}
}

// TestRestoreBeforeGenesis covers the state before genesis, which no entry records.
func TestRestoreBeforeGenesis(t *testing.T) {
	leader, h := newReplica(t, ledgertest.NewMemory()), newHistory(t)
	leader.apply(h.servers("n1"), h.servers("n1", "-n2"))
	manifest := leader.snapshot()
	r := newReplica(t, ledgertest.NewMemory())
	if got, err := install(r, manifest, h.index); got != fsm.ReadyToInstall || err != nil {
		t.Fatalf("admit: %v %v", got, err)
	}
	if err := r.Restore(receive(manifest)); err != nil {
		t.Fatal(err)
	}
	genesis := h.genesis(gates.Development)
	leader.apply(genesis)
	r.apply(genesis)
	if r.everything() != leader.everything() {
		t.Error("it differs from the leader")
	}
	r.verify()
}

func TestRestoreOfAnotherChain(t *testing.T) {
	leader, h := begun(t, gates.Development)
	grow(leader, h, 3)
	// This replica has other entries at the same index.
	r, g := begun(t, gates.Development)
	r.apply(g.batch(1, g.event("other", "{}")), g.servers("n1"), g.servers("n1"))
	manifest := leader.snapshot()
	if err := r.Restore(receive(manifest)); !errors.Is(err, fsm.ErrDiverged) {
		t.Errorf("restore: %v", err)
	}
	m, err := fsm.DecodeManifest(manifest)
	if err != nil {
		t.Fatal(err)
	}
	m.ChainID[0]++
	forged, err := m.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Restore(receive(forged)); err == nil || errors.Is(err, fsm.ErrDiverged) {
		t.Errorf("restore of another chain's: %v", err)
	}
}

func TestPromoteThatFailsHalts(t *testing.T) {
	leader, h := begun(t, gates.Development)
	grow(leader, h, 3)
	r := newReplica(t, ledgertest.NewMemory())
	r.fetcher.peer = leader.store
	manifest := leader.snapshot()
	_ = r.Restore(receive(manifest)) // starts catch-up
	catchUp(r)
	fault := errors.New("disk on fire")
	r.store.FailNext(ledgertest.OpPromote, false, fault)
	rc := receive(manifest)
	if err := r.Restore(rc); !errors.Is(err, fault) || !errors.Is(r.fatal, fault) || rc.confirmed != 0 {
		t.Errorf("%v, fatal %v, confirmed %d times", err, r.fatal, rc.confirmed)
	}
}

// TestManifestRefusesWhatDoesNotFit checks that a state in a manifest must match the manifest's
// head.
func TestManifestRefusesWhatDoesNotFit(t *testing.T) {
	r, h := begun(t, gates.Development)
	grow(r, h, 3)
	good, err := fsm.DecodeManifest(r.snapshot())
	if err != nil {
		t.Fatal(err)
	}
	if good.State != nil {
		t.Errorf("the entries tell the state, and the manifest has it too")
	}
	state, err := r.View().EncodeState()
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		change func(*fsm.Manifest)
		fits   bool
	}{
		"as it is":                  {func(*fsm.Manifest) {}, true},
		"state of another size":     {func(m *fsm.Manifest) { m.Head, m.Root = chain.Head{}, chain.EmptyRoot() }, false},
		"another chain":             {func(m *fsm.Manifest) { m.ChainID = chain.ID{1} }, false},
		"another epoch":             {func(m *fsm.Manifest) { m.Epoch = 3 }, false},
		"another digest":            {func(m *fsm.Manifest) { m.Digest[0]++ }, false},
		"not a state":               {func(m *fsm.Manifest) { m.State, m.Digest = []byte{0xa0}, chain.StateDigest([]byte{0xa0}) }, false},
		"an empty chain, no state":  {func(m *fsm.Manifest) { m.Head, m.Root, m.State = chain.Head{}, chain.EmptyRoot(), nil }, false},
		"an empty chain has a head": {func(m *fsm.Manifest) { m.Head.Size = 0 }, false},
	} {
		m := *good
		m.State = state
		test.change(&m)
		data, err := m.AppendBinary(nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := fsm.DecodeManifest(data); (err == nil) != test.fits || err != nil && !errors.Is(err, fsm.ErrManifest) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
