//level:full

package copies

import (
	"context"
	"errors"
	"os"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/cluster/members"
	"github.com/exonode/exonode/node/cluster/rafthost"
	"github.com/exonode/exonode/node/cluster/rejoin"
	"github.com/exonode/exonode/node/cluster/runs"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/test/kit/leaderlog"
	"github.com/exonode/exonode/transport"
	"github.com/exonode/exonode/transport/transporttest"
)

var secret, _ = transport.NewSecret() // transport.New refuses the zero value

// testNode implements Node. It has a real data directory and transport, but no raft runs.
type testNode struct {
	*Detector
	t      *testing.T
	net    *transporttest.Network
	addr   string
	others []string
	answer rejoin.Answer

	recorded []catalog.ClusterCopy
	ended    error
}

func (n *testNode) PeerAddr() string                  { return n.addr }
func (n *testNode) APIAddr() string                   { return "" }
func (n *testNode) NameOf(id string) string           { return "name of " + id }
func (n *testNode) Candidates() []string              { return n.others }
func (n *testNode) Lookup(context.Context) []string   { return nil }
func (n *testNode) Counted(transport.Peer, runs.Card) {}
func (n *testNode) Restart(reason error) error        { return datadir.Restart(reason) }
func (n *testNode) Fatal(err error)                   { n.ended = err }

func (n *testNode) Record(c catalog.ClusterCopy) error {
	n.recorded = append(n.recorded, c)
	return nil
}

func (n *testNode) AskToRejoin(context.Context, datadir.Rejoin, runs.Accusations) (rejoin.Answer, error) {
	return n.answer, nil
}

func (n *testNode) StrangerTransport() (*transport.Transport, error) {
	return n.newTransport(transport.NewIdentity([32]byte{1}), "stranger-"+n.addr), nil
}

func (n *testNode) newTransport(id *transport.Identity, addr string) *transport.Transport {
	listener, err := n.net.Listen(addr)
	must(n.t, err)
	trans, err := transport.New(transport.Config{
		Identity: id, Incarnation: n.cfg.Dir.Incarnation, Listener: listener, Dial: n.net.Dialer(addr),
		Members: n.cfg.Members, Resolve: n.cfg.Members.Resolve, Secret: secret, Genesis: chain.Hash{1}, Logger: n.cfg.Log,
	})
	must(n.t, err)
	return trans
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start runs a Detector on a directory. Its node is the only voter of a short chain, unless changes say otherwise.
func start(t *testing.T, network *transporttest.Network, addr, path string, changes ...func(*leaderlog.Log)) *testNode {
	dir := leaderlog.OpenDir(t, path)
	t.Cleanup(func() { must(t, dir.Close()) })
	server := transport.ServerID(dir.Identity.NodeID(), dir.Incarnation)
	log := leaderlog.Of(t, gates.NewestRules, raft.Server{ID: server})
	for _, f := range changes {
		f(log)
	}
	log.Apply(dir.FSM, uint64(len(log.Logs)))
	host := rafthost.New(rafthost.Config{ID: server, Stores: dir.Stores, FSM: dir.FSM})
	n := &testNode{t: t, net: network, addr: addr}
	var err error
	n.Detector, err = Open(Config{
		Node: n, Server: server, Dir: dir, Board: dir.Board, Members: members.New(dir.Identity.NodeID(), host, dir.FSM.View),
		Raft: host, Gate: NewCommitGate(time.Now), Log: dir.Log, CanSearch: true,
	})
	must(t, err)
	must(t, n.Book().Begin())
	trans := n.newTransport(dir.Identity, addr)
	n.Serve(trans)
	t.Cleanup(wait.Spawn(t.Context(), func(ctx context.Context) { _ = trans.Run(ctx) }))
	t.Cleanup(func() { trans.Close() })
	return n
}

func (n *testNode) status() (s api.StorageStatus) {
	n.Describe(&s)
	return s
}

// newDisk returns a closed directory with an identity.
func newDisk(t *testing.T, change func(*datadir.Dir) error) string {
	dir := leaderlog.OpenDir(t, t.TempDir())
	must(t, change(dir))
	must(t, dir.Close())
	return dir.DataDir
}

func TestTwinGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := transporttest.New()
		original := start(t, network, "a:1", t.TempDir())
		stranger := start(t, network, "c:1", t.TempDir())
		stranger.others = []string{"a:1"}
		if !stranger.CheckAlone(t.Context()) || stranger.status().Copies != nil {
			t.Error("a node takes another for its twin")
		}

		twin := start(t, network, "b:1", newDisk(t, func(dir *datadir.Dir) error {
			for _, name := range []string{"identity/node.key", "raft/incarnation", datadir.RunsFile} {
				data, err := os.ReadFile(original.cfg.Dir.Path(name))
				must(t, err)
				must(t, dir.Replace(name, data))
			}
			return nil
		}))
		twin.others = []string{"a:1"}
		if twin.CheckAlone(t.Context()) || !errors.Is(twin.ended, datadir.ErrCopy) {
			t.Errorf("the twin keeps its seat, or ends with %v", twin.ended)
		}
		if twin.cfg.Gate.Pass(0, 0) == nil || original.cfg.Gate.Pass(0, 0) != nil {
			t.Error("only the original may commit")
		}
		want := []catalog.ClusterCopy{{NodeID: original.id, SeatAddr: "a:1", CopyAddr: "b:1", Stopped: true}}
		if !reflect.DeepEqual(original.recorded, want) || original.status().Copies == nil {
			t.Errorf("the original records %+v, and shows %v", original.recorded, original.status().Copies)
		}
	})
}

func TestBarEnds(t *testing.T) {
	for name, test := range map[string]struct {
		answer rejoin.Answer
		ended  error
		// rival and lasting are those of a bar that stays.
		rival   string
		lasting bool
	}{
		"the leader agrees":        {ended: errMayRejoin},
		"the leader waits":         {answer: rejoin.Answer{Objection: "later"}},
		"the leader refuses":       {answer: rejoin.Answer{Objection: "never", Final: true}, lasting: true},
		"a member names a rival":   {answer: rejoin.Answer{Objection: "taken", Rival: "b:1", FromKnown: true}, ended: datadir.ErrCopy},
		"a stranger names a rival": {answer: rejoin.Answer{Objection: "taken", Rival: "b:1"}, rival: "b:1"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				path := newDisk(t, func(dir *datadir.Dir) error { return dir.WriteBar(datadir.Bar{Peer: "two"}) })
				n := start(t, transporttest.New(), "a:1", path)
				n.answer = test.answer
				ctx, cancel := context.WithTimeout(t.Context(), 10*barEvery)
				defer cancel()
				must(t, n.RunBar(ctx))
				if !errors.Is(n.ended, test.ended) {
					t.Errorf("the process ends with %v, want %v", n.ended, test.ended)
				}
				if bar := n.status().Bar; bar == nil || bar.Accuser != "two" || bar.Rival != test.rival || bar.Lasting != test.lasting {
					t.Errorf("the status shows %+v", bar)
				}
			})
		})
	}
}

// TestForkIsLocated has one member whose chain is shorter, and one whose last entry differs.
func TestForkIsLocated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := transporttest.New()
		shared := func(l *leaderlog.Log) { *l = *leaderlog.Of(t, gates.NewestRules, raft.Server{ID: "n1.a"}) }
		event := func(l *leaderlog.Log) { l.Event(t) }
		barrier := func(l *leaderlog.Log) { l.Add(raft.LogBarrier, nil) } // gives the next event another ID
		n := start(t, network, "a:1", t.TempDir(), shared, event)
		behind := start(t, network, "b:1", t.TempDir(), shared)
		forked := start(t, network, "c:1", t.TempDir(), shared, barrier, event)
		n.cfg.Members.Pin(behind.cfg.Server, behind.addr)
		n.cfg.Members.Pin(forked.cfg.Server, forked.addr)
		ctx, cancel := context.WithTimeout(t.Context(), 10*lookAgain)
		defer cancel()
		must(t, n.RunFork(ctx))
		want := &api.Split{Sequence: behind.view().Head().Size, Others: []string{"name of " + forked.id}}
		if got := n.status().Split; !reflect.DeepEqual(got, want) {
			t.Errorf("the status shows %+v, want %+v", got, want)
		}
	})
}
