package node

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/cluster/copies"
	"github.com/exonode/exonode/node/cluster/members"
	"github.com/exonode/exonode/node/cluster/rafthost"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/test/kit/leaderlog"
	"github.com/exonode/exonode/transport"
)

// TestRequestsEndWithWhoWaits: what an operator was told has failed is not done an
// hour later; and requests leave nothing behind.
func TestRequestsEndWithWhoWaits(t *testing.T) {
	l := new(planner).init()
	member := membership.Member{NodeID: "n4", ServerID: "n4.d"}
	first := l.ask("n4", func() { l.joins["n4"] = member })
	second := l.ask("n4", func() { l.joins["n4"] = member })
	l.refused["n4"] = errNotLeader
	first()
	if len(l.joins) != 1 || l.refused["n4"] == nil {
		t.Error("the request ended while somebody waits")
	}
	remove := l.ask("n4", func() {})
	if l.refused["n4"] != nil {
		t.Error("a new request starts with an old refusal")
	}
	second()
	remove()
	if n := len(l.joins) + len(l.refused) + len(l.callers); n != 0 {
		t.Errorf("requests are left: %+v %+v %+v", l.joins, l.refused, l.callers)
	}
}

// TestOnlyTheLeaderAnswersForIt: a node that does not lead, or does not run raft
// yet, and is asked by a peer that believes it does.
func TestOnlyTheLeaderAnswersForIt(t *testing.T) {
	t.Parallel()
	store, host := openFollower(t)
	p := (&planner{process: store.process, store: store, host: host, members: members.New("n1", host, store.view)}).init()
	ask := func(when string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := p.admit(ctx, membership.Member{NodeID: "n4", ServerID: "n4.d", PeerAddr: "a:1"}); !errors.Is(err, membership.ErrUnavailable) {
			t.Errorf("%s: admit: %v", when, err)
		}
		if _, err := p.remove(ctx, nodeapi.Caller{}, "n4"); api.CodeOf(err) != api.NoLeader {
			t.Errorf("%s: remove: %v", when, err)
		}
	}
	ask("before raft runs")
	if _, err := (&operator{process: &process{board: damage.NewBoard()}, host: host}).localStats(t.Context(), struct{}{}); err == nil {
		t.Error("statistics of a raft that does not run")
	}
	if err := host.Start(); err != nil {
		t.Fatal(err)
	}
	defer host.Stop()
	ask("as a follower")
	if len(p.joins) != 0 {
		t.Error("what was refused is kept for the next leadership")
	}
}

// loneSession is a session of raft that reaches no peer.
type loneSession struct{ *raft.InmemTransport }

func (loneSession) Watch(transport.Role) {}

func (loneSession) Election() *transport.Election { return nil }

// openFollower returns the storage and the raft of a node without a cluster. Raft doesn't run yet.
func openFollower(t *testing.T) (*storage, *rafthost.Host) {
	t.Helper()
	cfg := Config{Fatal: func(err error) { t.Errorf("fatal: %v", err) }}
	cfg.setDefaults()
	stores, err := raftstore.Open(raftstore.Config{
		Dir: t.TempDir(), Backend: raftstore.WAL, SegmentBytes: smallSegment, WriteTimeout: time.Minute, Fatal: cfg.Fatal,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { stores.Close() })
	store := &storage{
		process: &process{cfg: cfg, id: "n1", log: slog.New(slog.DiscardHandler)},
		incarn:  "a",
		stores:  stores,
		fsm:     leaderlog.NewFSM(t, ledgertest.NewMemory(), wait.NewGrowth(0)),
	}
	host := newRaftHost(store, copies.NewCommitGate(time.Now), func() {})
	_, link := raft.NewInmemTransport("n1")
	host.Attach = func() (rafthost.Session, error) { return loneSession{link}, nil }
	return store, host
}
