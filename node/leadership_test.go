package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/internal/storage/damage"
	"github.com/exonode/exonode/ledger/ledgertest"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/raftstore"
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
	f := openFollower(t, t.TempDir(), raftstore.WAL, ledgertest.NewMemory())
	p := (&planner{process: f.process, store: f.storage, host: f.host, members: newMembers("n1", f.host.get, f.fsm.View)}).init()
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
	if _, err := (&operator{process: &process{board: damage.NewBoard()}, host: f.host}).localStats(t.Context(), struct{}{}); err == nil {
		t.Error("statistics of a raft that does not run")
	}
	f.start()
	ask("as a follower")
	if len(p.joins) != 0 {
		t.Error("what was refused is kept for the next leadership")
	}
}
