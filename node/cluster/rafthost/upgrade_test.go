package rafthost

import (
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/test/kit/leaderlog"
)

// TestUpgrade checks the first start of a newer build. It must drop the applied entries from
// raft's log before it can send them to another node, and write its own manifest. Entries that
// were not applied must stay.
func TestUpgrade(t *testing.T) {
	leader := leaderlog.New(t) // entry 5 is a barrier
	leader.Event(t)
	for name, test := range map[string]struct{ commit, applied, snapshot, want uint64 }{
		"some not applied":       {commit: 3, applied: 3, want: 3},
		"all applied":            {commit: 6, applied: 6, want: 6},
		"a snapshot before that": {commit: 6, applied: 6, snapshot: 3, want: 6},
		"a snapshot behind it":   {commit: 5, applied: 4, snapshot: 5, want: 5},
	} {
		for _, backend := range backends {
			t.Run(name+"/"+string(backend), func(t *testing.T) {
				dir, store := t.TempDir(), ledgertest.NewMemory()
				f := openFollower(t, dir, backend, store).start()
				if !f.append(2, 0, 0, test.commit, leader.Entries(1, 6)...) {
					t.Fatal("the entries are refused")
				}
				f.await(test.applied)
				if err := f.host.Stop(); err != nil {
					t.Fatal(err)
				}
				makeOlder(t, f, store, leader, test.snapshot)
				if err := f.stores.Close(); err != nil {
					t.Fatal(err)
				}

				f = openFollower(t, dir, backend, store)
				// The older build must still be able to start if the ledger can't be migrated.
				before, err := f.stores.State()
				if err != nil {
					t.Fatal(err)
				}
				if err := f.renew(func() error { return syscall.ENOSPC }); !errors.Is(err, syscall.ENOSPC) {
					t.Fatalf("the upgrade on a full disk ends with %v", err)
				}
				if after, err := f.stores.State(); err != nil || after != before {
					t.Errorf("raft's stores have changed from %+v to %+v, %v", before, after, err)
				}
				if m, err := f.stores.Manifests.List(); err != nil || uint64(len(m)) != min(test.snapshot, 1) {
					t.Errorf("a failed upgrade left %d manifests, %v", len(m), err)
				}
				if err := f.renew(func() error { return nil }); err != nil {
					t.Fatal(err)
				}
				state, err := f.stores.State()
				if err != nil || state.SnapshotIndex != test.want || state.FirstLog != test.want || state.LastLog != 6 {
					t.Errorf("%+v, %v, want it to begin at %d", state, err, test.want)
				}
				for i := range test.want {
					if f.has(i, 2) {
						t.Errorf("entry %d can still be read", i)
					}
				}
				metas, err := f.stores.Manifests.List()
				if err != nil {
					t.Fatal(err)
				}
				if diff := cmp.Diff(leader.Conf, metas[0].Configuration); diff != "" || metas[0].ConfigurationIndex != 1 {
					t.Errorf("another configuration, of index %d: %s", metas[0].ConfigurationIndex, diff)
				}
				if m, err := f.newestManifest(); err != nil || m.State != nil {
					t.Errorf("the manifest is an older build's: %v", err)
				}
				f.start()
				// The next leader may lack entries that were not committed.
				if !f.append(3, test.want, 2, test.want) || !f.append(3, test.want, 2, 6, leader.Entries(test.want+1, 6)...) {
					t.Fatal("raft does not go on")
				}
				f.await(6)
			})
		}
	}
}

// TestUpgradeAfterCrash checks that a newer build doesn't start if it would have to apply an older
// build's act about principals, and that it leaves raft's log to that build.
func TestUpgradeAfterCrash(t *testing.T) {
	leader := leaderlog.New(t)
	leader.Command(t, fsm.Command{Batch: &fsm.Batch{Stamp: 9, Node: "n2", Revision: 1, Events: []fsm.Proposal{{
		Event:     chain.Event{Workspace: "system", Source: "test", ID: "1", Kind: catalog.KindAuthRevoke, Salt: new([chain.SaltSize]byte)},
		Principal: "olga",
	}}}})
	leader.Logs[5].Data[2] = 3 // the version, after the map's header and key 0
	dir, store := t.TempDir(), ledgertest.NewMemory()
	f := openFollower(t, dir, raftstore.WAL, store).start()
	if !f.append(2, 0, 0, 3, leader.Entries(1, 6)...) {
		t.Fatal("the entries are refused")
	}
	f.await(3)
	if err := f.host.Stop(); err != nil {
		t.Fatal(err)
	}
	makeOlder(t, f, store, leader, 0)
	if err := f.stores.Close(); err != nil {
		t.Fatal(err)
	}
	f = openFollower(t, dir, raftstore.WAL, store)
	if err := f.renew(func() error { return errors.New("migrated too early") }); !errors.Is(err, datadir.ErrDataMissing) || !strings.Contains(err.Error(), "start that version once more") || !strings.Contains(err.Error(), "cluster recover") {
		t.Errorf("the upgrade ends with %v", err)
	}
	if state, err := f.stores.State(); err != nil || state.FirstLog != 1 || state.SnapshotIndex != 0 {
		t.Errorf("raft's stores have changed: %+v, %v", state, err)
	}
}

func (f *follower) renew(migrate func() error) error {
	return (&datadir.Dir{Config: datadir.Config{Log: f.log}, Stores: f.stores, FSM: f.fsm}).Renew(migrate)
}

func (f *follower) newestManifest() (*fsm.Manifest, error) {
	metas, err := f.stores.Manifests.List()
	if err != nil {
		return nil, err
	}
	_, rc, err := f.stores.Manifests.Open(metas[0].ID)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(rc)
	if err := errors.Join(err, rc.Close()); err != nil {
		return nil, err
	}
	return fsm.DecodeManifest(b)
}

// makeOlder changes the state of a stopped node to an older build's. It adds a manifest at an
// index, unless that is 0.
func makeOlder(t *testing.T, f *follower, store *ledgertest.Memory, leader *leaderlog.Log, snapshot uint64) {
	t.Helper()
	meta := f.fsm.View().Meta()
	m, err := fsm.DecodeManifest(snapshotOf(t, leader, max(snapshot, 3)).data)
	if err != nil {
		t.Fatal(err)
	}
	m.State = []byte{0xa0} // older builds stored a map directly
	m.Digest = chain.StateDigest(m.State)
	if err := store.Commit(&fsm.Update{State: m.State, Applied: meta.Applied, AppliedTerm: meta.AppliedTerm}); err != nil {
		t.Fatal(err)
	}
	if snapshot == 0 {
		return
	}
	data, err := m.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	data[2] = 1 // the version, after the map's header and key 0
	sink, err := f.stores.Manifests.Create(1, snapshot, 2, leader.Conf, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	sink.(raftstore.LocalSink).Local()
	if _, err := sink.Write(data); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestStopsApplied checks that a node learns what is committed before it stops. A newer build
// that starts next must find nothing to apply that other nodes have already applied.
func TestStopsApplied(t *testing.T) {
	leader := leaderlog.New(t)
	f := openFollower(t, t.TempDir(), raftstore.WAL, ledgertest.NewMemory()).start()
	if !f.append(2, 0, 0, 2, leader.Entries(1, 5)...) {
		t.Fatal("the entries are refused")
	}
	stopped := make(chan uint64)
	go func() {
		f.host.AwaitApplied(t.Context())
		stopped <- f.fsm.View().Meta().Applied
	}()
	for commit := uint64(3); commit <= 5; commit++ {
		f.append(2, 5, 2, commit)
	}
	if applied := <-stopped; applied != 4 { // 5 is a barrier
		t.Errorf("it stops with %d applied", applied)
	}
}

// TestStopsAppliedNotCut checks a node that stops while the next leader truncates its log. The
// node must neither apply nor wait for the truncated entries, but it must apply the rest before
// it stops.
func TestStopsAppliedNotCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := leaderlog.New(t)
		leader.Event(t)
		f := openFollower(t, t.TempDir(), raftstore.WAL, ledgertest.NewMemory()).start()
		if !f.append(2, 0, 0, 2, leader.Entries(1, 6)...) {
			t.Fatal("the entries are refused")
		}
		stopped := make(chan uint64, 1)
		began := time.Now()
		go func() {
			f.host.AwaitApplied(t.Context())
			stopped <- f.fsm.View().Meta().Applied
		}()
		synctest.Wait()
		if !f.append(3, 4, 2, 2, &raft.Log{Index: 5, Term: 3, Type: raft.LogNoop}) {
			t.Fatal("the next leader's entry is refused")
		}
		time.Sleep(time.Second)
		f.append(3, 5, 3, 5)
		if applied := <-stopped; applied != 4 || time.Since(began) < time.Second {
			t.Errorf("it stops after %v with %d applied", time.Since(began), applied)
		}
	})
}
