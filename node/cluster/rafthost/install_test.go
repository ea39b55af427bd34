//level:full

package rafthost

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/test/kit/leaderlog"
	"github.com/exonode/exonode/transport"
)

// fakeSession is a transport session whose other end is the test, which plays
// the leader. What raft itself sends gets nowhere.
type fakeSession struct {
	rpcs chan raft.RPC
	done chan struct{}
}

var errNowhere = errors.New("nobody is there")

func newFakeSession() *fakeSession {
	return &fakeSession{rpcs: make(chan raft.RPC), done: make(chan struct{})}
}

func (s *fakeSession) Close() error {
	select {
	case <-s.done:
	default:
		close(s.done)
	}
	return nil
}
func (s *fakeSession) Consumer() <-chan raft.RPC                               { return s.rpcs }
func (s *fakeSession) LocalAddr() raft.ServerAddress                           { return "n1" }
func (s *fakeSession) EncodePeer(_ raft.ServerID, a raft.ServerAddress) []byte { return []byte(a) }
func (s *fakeSession) DecodePeer(b []byte) raft.ServerAddress                  { return raft.ServerAddress(b) }
func (s *fakeSession) SetHeartbeatHandler(func(raft.RPC))                      {}
func (s *fakeSession) Election() *transport.Election                           { return nil }
func (s *fakeSession) Watch(transport.Role)                                    {}
func (s *fakeSession) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, errNowhere
}
func (s *fakeSession) AppendEntries(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error {
	return errNowhere
}
func (s *fakeSession) RequestVote(raft.ServerID, raft.ServerAddress, *raft.RequestVoteRequest, *raft.RequestVoteResponse) error {
	return errNowhere
}
func (s *fakeSession) RequestPreVote(raft.ServerID, raft.ServerAddress, *raft.RequestPreVoteRequest, *raft.RequestPreVoteResponse) error {
	return errNowhere
}
func (s *fakeSession) InstallSnapshot(raft.ServerID, raft.ServerAddress, *raft.InstallSnapshotRequest, *raft.InstallSnapshotResponse, io.Reader) error {
	return errNowhere
}
func (s *fakeSession) TimeoutNow(raft.ServerID, raft.ServerAddress, *raft.TimeoutNowRequest, *raft.TimeoutNowResponse) error {
	return errNowhere
}

// follower is the part of a node that takes appends and installs, over real
// stores of raft and a ledger in memory.
type follower struct {
	stores *raftstore.Stores
	fsm    *fsm.FSM
	log    *slog.Logger
	host   *Host
	t      *testing.T
	// applied is how far the state machine is, in raft's indexes.
	applied *wait.Growth
	// sessions are told each time raft starts.
	sessions chan *fakeSession
	session  *fakeSession
}

// smallSegment is a size for the segments of raft's log that no test fills. Each one is allocated as a whole, and
// read as a whole when the log is opened.
const smallSegment = 256 << 10

// openFollower opens the stores; start starts raft.
func openFollower(t *testing.T, dir string, backend raftstore.Backend, store *ledgertest.Memory) *follower {
	t.Helper()
	stores, err := raftstore.Open(raftstore.Config{
		Dir: dir, Backend: backend, SegmentBytes: smallSegment, WriteTimeout: time.Minute, Fatal: func(err error) { t.Errorf("fatal: %v", err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stores.Close() })
	f := &follower{t: t, applied: wait.NewGrowth(0), sessions: make(chan *fakeSession, 8)}
	f.stores = stores
	f.fsm = leaderlog.NewFSM(t, store, f.applied)
	f.log = slog.New(slog.DiscardHandler)
	patient := Timing{Heartbeat: time.Hour, Election: time.Hour, Lease: time.Hour, Commit: time.Hour}
	f.host = &Host{gate: openGate{}, timing: patient, ID: "n1.a", stores: stores, logger: f.log, restarts: make(chan string, 1)}
	f.host.fsm = &raftFSM{FSM: f.fsm, holds: f.host.holds, restored: f.host.installed, gate: f.host.gate, limit: time.Hour}
	f.host.Attach = func() (Session, error) {
		s := newFakeSession()
		f.sessions <- s
		return s, nil
	}
	return f
}

func (f *follower) start() *follower {
	f.t.Helper()
	if err := f.host.Start(); err != nil {
		f.t.Fatal(err)
	}
	f.session = <-f.sessions
	f.t.Cleanup(func() {
		if err := f.host.Stop(); err != nil {
			f.t.Error(err)
		}
	})
	return f
}

// call hands raft an RPC of the leader n2 and returns its answer.
func (f *follower) call(command any, data io.Reader) (any, error) {
	f.t.Helper()
	answer := make(chan raft.RPCResponse, 1)
	f.session.rpcs <- raft.RPC{Command: command, Reader: data, RespChan: answer}
	r := <-answer
	return r.Response, r.Error
}

func header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n2.b"), Addr: []byte("n2")}
}

// append appends entries after (prev, prevTerm); it reports success.
func (f *follower) append(term, prev, prevTerm, commit uint64, entries ...*raft.Log) bool {
	f.t.Helper()
	r, err := f.call(&raft.AppendEntriesRequest{
		RPCHeader: header(), Term: term, PrevLogEntry: prev, PrevLogTerm: prevTerm, Entries: entries, LeaderCommitIndex: commit,
	}, nil)
	if err != nil {
		f.t.Fatal(err)
	}
	return r.(*raft.AppendEntriesResponse).Success
}

// manifest is a snapshot on its way to a follower.
type manifestRequest struct {
	req  *raft.InstallSnapshotRequest
	data []byte
}

// guard asks the guard, as the transport does.
func (f *follower) guard(m manifestRequest) (handled bool, resp *raft.InstallSnapshotResponse, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel() // no time to wait for what is missing
	handled, replay, resp, err := f.host.GuardInstall(ctx, m.req, bytes.NewReader(m.data))
	if err == nil && !handled {
		if b, rerr := io.ReadAll(replay); rerr != nil || !bytes.Equal(b, m.data) {
			f.t.Errorf("raft would get %d bytes, %v, not the manifest", len(b), rerr)
		}
	}
	return handled, resp, err
}

// install hands raft what the guard let pass.
func (f *follower) install(m manifestRequest) error {
	f.t.Helper()
	r, err := f.call(m.req, bytes.NewReader(m.data))
	if err == nil && !r.(*raft.InstallSnapshotResponse).Success {
		err = errors.New("no success")
	}
	return err
}

// await returns once the state machine has applied an index.
func (f *follower) await(index uint64) {
	f.t.Helper()
	if err := f.applied.Await(f.t.Context(), index); err != nil {
		f.t.Fatal(err)
	}
}

// has reports whether the log holds an entry of an index and term.
func (f *follower) has(index, term uint64) bool {
	var l raft.Log
	return f.stores.Log.GetLog(index, &l) == nil && l.Term == term
}

// snapshotOf returns the leader's snapshot at an index.
func snapshotOf(t *testing.T, l *leaderlog.Log, index uint64) manifestRequest {
	t.Helper()
	data := l.Manifest(t, index)
	return manifestRequest{data: data, req: &raft.InstallSnapshotRequest{
		RPCHeader: header(), SnapshotVersion: 1, Term: 2, Leader: []byte("n2"), LastLogIndex: index, LastLogTerm: 2,
		Configuration: raft.EncodeConfiguration(l.Conf), ConfigurationIndex: 1, Size: int64(len(data)),
	}}
}

// followed returns a leader's log of seven entries, and a follower that applied the first four.
func followed(t *testing.T, backend raftstore.Backend) (*leaderlog.Log, *follower) {
	t.Helper()
	leader := leaderlog.New(t)
	leader.Event(t)
	leader.Event(t)
	f := openFollower(t, t.TempDir(), backend, ledgertest.NewMemory()).start()
	if !f.append(2, 0, 0, 4, leader.Entries(1, 4)...) {
		t.Fatal("the first entries are refused")
	}
	f.await(4)
	return leader, f
}

// TestTrapRepeatedInstall: without the guard, raft drops log that was acknowledged when
// an install comes twice, and without its place in Restore a copy that passed the guard
// before the first was installed has it do so. TestRepeatedInstall is the same with both.
func TestTrapRepeatedInstall(t *testing.T) {
	leader, f := followed(t, raftstore.WAL)
	f.host.fsm.unguarded = true
	manifest := snapshotOf(t, leader, 5)
	if err := f.install(manifest); err != nil {
		t.Fatal(err)
	}
	if !f.append(2, 5, 2, 5, leader.Entries(6, 7)...) || !f.has(6, 2) || !f.has(7, 2) {
		t.Fatal("entries 6 and 7 are refused")
	}
	if err := f.install(manifest); err != nil {
		t.Fatal(err)
	}
	if f.has(6, 2) || f.has(7, 2) {
		t.Error("raft itself keeps what was acknowledged: the guard is for nothing")
	}
	// And it goes on answering for them. (Told that they are committed, it panics.)
	if !f.append(2, 7, 2, 5) {
		t.Error("raft does not answer for entries that it has dropped")
	}
}

var backends = []raftstore.Backend{raftstore.WAL, raftstore.BoltDB}

// TestRepeatedInstall: two copies of one install pass the guard before raft has
// seen either. What is appended, and acknowledged, between the two stays. The
// manifest ends with a barrier, so that the state machine's own index does not
// show that it is here already.
func TestRepeatedInstall(t *testing.T) {
	for _, backend := range backends {
		t.Run(string(backend), func(t *testing.T) {
			leader, f := followed(t, backend)
			manifest := snapshotOf(t, leader, 5)
			for range 2 {
				if handled, _, err := f.guard(manifest); handled || err != nil {
					t.Fatalf("the guard: %v, %v", handled, err)
				}
			}
			if err := f.install(manifest); err != nil {
				t.Fatal(err)
			}
			if !f.append(2, 5, 2, 5, leader.Entries(6, 7)...) {
				t.Fatal("entries 6 and 7 are refused")
			}
			if err := f.install(manifest); err == nil {
				t.Error("the second copy was installed")
			}
			if !f.has(6, 2) || !f.has(7, 2) {
				t.Fatal("entries that were acknowledged are gone")
			}
			// Whatever comes later does not get that far.
			if handled, resp, err := f.guard(manifest); !handled || err != nil || !resp.Success {
				t.Errorf("a third copy at the guard: %v, %+v, %v", handled, resp, err)
			}
			if !f.append(2, 7, 2, 7) {
				t.Error("raft does not go on")
			}
			f.await(7)
		})
	}
}

// TestInstallOverAnotherEnd: the log goes up to the manifest, or beyond, with
// entries of a leader that was deposed. Raft is restarted and goes on from the
// manifest; so it is after a crash in between.
func TestInstallOverAnotherEnd(t *testing.T) {
	for _, backend := range backends {
		for _, last := range []uint64{5, 30} {
			for _, crash := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/%d/crash=%v", backend, last, crash), func(t *testing.T) {
					leader := leaderlog.New(t)
					leader.Event(t)
					dir, store := t.TempDir(), ledgertest.NewMemory()
					f := openFollower(t, dir, backend, store).start()
					logs := leader.Entries(1, 4)
					for i := uint64(5); i <= last; i++ {
						logs = append(logs[:len(logs):len(logs)], &raft.Log{Index: i, Term: 1, Type: raft.LogNoop})
					}
					if !f.append(1, 0, 0, 4, logs...) {
						t.Fatal("the first entries are refused")
					}
					f.await(4)
					manifest := snapshotOf(t, leader, 5)
					if handled, _, err := f.guard(manifest); handled || err != nil {
						t.Fatalf("the guard: %v, %v", handled, err)
					}
					if err := f.install(manifest); err != nil {
						t.Fatal(err)
					}
					if crash {
						// Of the process: the log is as raft left it, or as
						// it was before raft came to remove it.
						if err := f.host.Stop(); err != nil {
							t.Fatal(err)
						}
						if err := f.stores.Log.StoreLogs(logs[4:]); err != nil {
							t.Fatal(err)
						}
						if err := f.stores.Close(); err != nil {
							t.Fatal(err)
						}
						f = openFollower(t, dir, backend, store)
						if dropped, err := f.stores.Mend(); !dropped || err != nil {
							t.Fatalf("the log was dropped: %v, %v", dropped, err)
						}
						f.start()
					} else {
						ctx, cancel := context.WithCancel(t.Context())
						done := make(chan error)
						go func() { done <- f.host.RunRestarts(ctx) }()
						f.session = <-f.sessions // it was restarted
						defer func() {
							cancel()
							if err := <-done; err != nil {
								t.Error(err)
							}
						}()
					}
					if !f.append(2, 5, 2, 5, leader.Entries(6, 6)...) {
						t.Fatal("raft does not go on from the manifest")
					}
					if !f.append(2, 6, 2, 6) {
						t.Fatal("raft does not go on")
					}
					f.await(6)
				})
			}
		}
	}
}

// TestAnotherEndAfterInstall: right behind a manifest, the log goes on with entries of a leader that was
// deposed. Raft looks for the manifest's own entry, to compare, in the log alone: it would refuse each
// leader that lacks them, until one has a newer manifest.
func TestAnotherEndAfterInstall(t *testing.T) {
	for _, backend := range backends {
		t.Run(string(backend), func(t *testing.T) {
			leader, f := followed(t, backend)
			if err := f.install(snapshotOf(t, leader, 5)); err != nil {
				t.Fatal(err)
			}
			if f.has(4, 2) {
				t.Error("the log has a hole where the manifest's entry would be")
			}
			if !f.append(2, 5, 2, 5, leader.Entries(6, 7)...) {
				t.Fatal("entries 6 and 7 are refused")
			}
			if !f.append(3, 5, 2, 5, &raft.Log{Index: 6, Term: 3, Type: raft.LogNoop}) {
				t.Fatal("the next leader is refused")
			}
			if !f.has(6, 3) || f.has(7, 2) {
				t.Error("the end of the log is the old leader's")
			}
			if f.append(3, 5, 1, 5) {
				t.Error("a leader with another entry 5 is not refused")
			}
			if backend == raftstore.WAL {
				return
			}
			// An earlier version left such holes in raft-boltdb: a leader would send what is made up.
			if err := f.stores.Log.StoreLogs(leader.Entries(4, 4)); err != nil {
				t.Fatal(err)
			}
			var l raft.Log
			if err := (rootedLog{f.stores.Log, f.stores.Manifests}).GetLog(5, &l); !errors.Is(err, raft.ErrLogNotFound) {
				t.Errorf("entry 5, of which the log has only the one before: %v, %v", l, err)
			}
		})
	}
}

// TestGuardInstall is what becomes of an install before raft sees it.
func TestGuardInstall(t *testing.T) {
	leader := leaderlog.New(t)
	leader.Event(t)
	f := openFollower(t, t.TempDir(), raftstore.WAL, ledgertest.NewMemory())
	if _, _, err := f.guard(snapshotOf(t, leader, 5)); !errors.Is(err, errNoRaft) {
		t.Errorf("before raft runs: %v", err)
	}
	f.start()
	if !f.append(2, 0, 0, 3, leader.Entries(1, 4)...) {
		t.Fatal("the first entries are refused")
	}
	f.await(3)
	change := func(index uint64, change func(*manifestRequest)) manifestRequest {
		m := snapshotOf(t, leader, index)
		if change != nil {
			change(&m)
		}
		return m
	}
	behind := new(fsm.CatchingUp)
	for _, test := range []struct {
		name    string
		m       manifestRequest
		handled bool
		success bool
		err     any // nil, an error for errors.Is, a *T for errors.As; true is any
	}{
		{name: "applied", m: change(3, nil), handled: true, success: true},
		{name: "in the log, not applied", m: change(4, nil), handled: true, success: true},
		{name: "of a leader that was deposed", m: change(3, func(m *manifestRequest) { m.req.Term = 1 }), handled: true},
		{name: "entries are missing", m: change(6, nil), err: &behind},
		{name: "too large", m: change(6, func(m *manifestRequest) { m.req.Size = raftstore.MaxManifestSize + 1 }), err: true},
		{name: "cut short", m: change(6, func(m *manifestRequest) { m.data = m.data[:len(m.data)-1] }), err: fsm.ErrManifest},
		{name: "no manifest", m: change(6, func(m *manifestRequest) { m.data = make([]byte, len(m.data)) }), err: fsm.ErrManifest},
	} {
		handled, resp, err := f.guard(test.m)
		switch want := test.err.(type) {
		case nil:
			if err != nil || handled != test.handled || handled && resp.Success != test.success {
				t.Errorf("%s: %v, %+v, %v", test.name, handled, resp, err)
			}
		case error:
			if !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", test.name, err, want)
			}
		case **fsm.CatchingUp:
			if !errors.As(err, want) {
				t.Errorf("%s: %v", test.name, err)
			}
		default:
			if err == nil {
				t.Errorf("%s: no error", test.name)
			}
		}
	}
}
