package transport_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/transport"
)

// noticed is the time within which a dead connection is replaced.
const noticed = 1500 * time.Millisecond

// link is two nodes with a firewall between them. a asks, and b answers.
type link struct {
	w      *world
	a, b   *node
	wall   firewall
	client *transport.RaftTransport
	pipe   raft.AppendPipeline
	// work is how long b takes for a request, as a time.Duration.
	work atomic.Int64
	// payload goes with each request that has room for it.
	payload []byte
}

func newLink(t *testing.T) *link {
	l := &link{payload: []byte("x")}
	var server *transport.RaftTransport
	l.w, l.a, l.b, l.client, server = rpcPair(t, l.wall.install)
	work := func() {
		select {
		case <-time.After(time.Duration(l.work.Load())):
		case <-t.Context().Done():
		}
	}
	serve(t, server, func(rpc raft.RPC) (any, error) {
		work()
		switch rpc.Command.(type) {
		case *raft.RequestVoteRequest:
			return new(raft.RequestVoteResponse), nil
		case *raft.RequestPreVoteRequest:
			return new(raft.RequestPreVoteResponse), nil
		case *raft.TimeoutNowRequest:
			return new(raft.TimeoutNowResponse), nil
		case *raft.InstallSnapshotRequest:
			_, err := io.Copy(io.Discard, rpc.Reader)
			return new(raft.InstallSnapshotResponse), err
		}
		return &raft.AppendEntriesResponse{Success: true}, nil
	})
	for _, class := range []transport.Class{transport.ClassCall, transport.ClassFetch, transport.ClassJoin} {
		l.b.Handle(class, "echo", func(_ context.Context, _ transport.Peer, b []byte) ([]byte, error) {
			work()
			return b, nil
		})
	}
	return l
}

// requests has every way to ask a peer, by the name of its method if it has one.
var requests = map[string]func(*link) error{
	"heartbeat": func(l *link) error {
		req := &raft.AppendEntriesRequest{RPCHeader: header(l.a), Term: 3, Leader: []byte(l.a.NodeID())}
		return l.client.AppendEntries(l.b.ServerID(), l.b.raftAddr(), req, new(raft.AppendEntriesResponse))
	},
	"AppendEntries": func(l *link) error {
		req := appendRequest(l.a, &raft.Log{Data: l.payload})
		return l.client.AppendEntries(l.b.ServerID(), l.b.raftAddr(), req, new(raft.AppendEntriesResponse))
	},
	"AppendEntriesPipeline": (*link).pipeAppend,
	"RequestVote": func(l *link) error {
		req := &raft.RequestVoteRequest{RPCHeader: header(l.a), Candidate: []byte(l.a.NodeID())}
		return l.client.RequestVote(l.b.ServerID(), l.b.raftAddr(), req, new(raft.RequestVoteResponse))
	},
	"RequestPreVote": func(l *link) error {
		req := &raft.RequestPreVoteRequest{RPCHeader: header(l.a)}
		return l.client.RequestPreVote(l.b.ServerID(), l.b.raftAddr(), req, new(raft.RequestPreVoteResponse))
	},
	"TimeoutNow": func(l *link) error {
		req := &raft.TimeoutNowRequest{RPCHeader: header(l.a)}
		return l.client.TimeoutNow(l.b.ServerID(), l.b.raftAddr(), req, new(raft.TimeoutNowResponse))
	},
	"InstallSnapshot": func(l *link) error {
		req := &raft.InstallSnapshotRequest{RPCHeader: header(l.a), Leader: []byte(l.a.NodeID()), Size: int64(len(l.payload))}
		return l.client.InstallSnapshot(l.b.ServerID(), l.b.raftAddr(), req, new(raft.InstallSnapshotResponse), bytes.NewReader(l.payload))
	},
	"call":  func(l *link) error { return l.echo(transport.ClassCall) },
	"fetch": func(l *link) error { return l.echo(transport.ClassFetch) },
	"join":  func(l *link) error { return l.echo(transport.ClassJoin) },
}

// longRequests are those that may be large, and take longer than Limits.Beat.
var longRequests = []string{"AppendEntries", "AppendEntriesPipeline", "InstallSnapshot", "call", "fetch", "join"}

func (l *link) echo(class transport.Class) error {
	_, err := l.a.call(l.b, class, "echo", string(l.payload))
	return err
}

// pipeAppend appends through a pipeline. Like raft, it opens another one after a failure.
func (l *link) pipeAppend() (err error) {
	if l.pipe == nil {
		l.pipe, err = l.client.AppendEntriesPipeline(l.b.ServerID(), l.b.raftAddr())
		if err != nil {
			return err
		}
	}
	_, err = l.pipe.AppendEntries(appendRequest(l.a, &raft.Log{Data: l.payload}), new(raft.AppendEntriesResponse))
	if err == nil {
		err = (<-l.pipe.Consumer()).Error()
	}
	if err != nil {
		_ = l.pipe.Close() // it never fails
		l.pipe = nil
	}
	return err
}

// must sends a request, which must succeed.
func (l *link) must(t *testing.T, name string) {
	t.Helper()
	if err := requests[name](l); err != nil {
		t.Errorf("%s: %v", name, err)
	}
}

// insist sends a request, and repeats it once if it fails.
func (l *link) insist(t *testing.T, name string) {
	t.Helper()
	if requests[name](l) != nil {
		l.must(t, name)
	}
}

// warm sends all requests at once, which leaves as many idle connections as the transport keeps.
func (l *link) warm(t *testing.T) {
	l.work.Store(int64(time.Millisecond))
	var all sync.WaitGroup
	for name := range requests {
		all.Go(func() { l.must(t, name) })
	}
	all.Wait()
	l.work.Store(0)
	time.Sleep(time.Second) // in the bubble
}

// forEach runs a test in a bubble for each name.
func forEach(t *testing.T, names []string, test func(t *testing.T, l *link, name string)) {
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, newLink(t), name) })
		})
	}
}

func allRequests() []string { return slices.Sorted(maps.Keys(requests)) }

func TestRequestsCoverRaft(t *testing.T) {
	for method := range reflect.TypeFor[*transport.RaftTransport]().Methods() {
		asksPeer := method.Type.NumIn() > 2 && method.Type.Out(method.Type.NumOut()-1) == reflect.TypeFor[error]()
		if asksPeer && requests[method.Name] == nil {
			t.Errorf("requests lacks %s", method.Name)
		}
	}
}

// Whichever request meets a dropped connection first, it is the only one that waits.
func TestOneSilenceReplacesAllConnections(t *testing.T) {
	for way, d := range directions {
		t.Run(way, func(t *testing.T) {
			forEach(t, allRequests(), func(t *testing.T, l *link, first string) {
				l.warm(t)
				drop(d, l.wall.open()...)
				start := time.Now()
				l.insist(t, first)
				for _, name := range allRequests() {
					l.insist(t, name)
				}
				if took := time.Since(start); took > noticed {
					t.Errorf("the requests took %v", took)
				}
			})
		})
	}
}

// A connection is dropped while the peer works on its request. No other connection shows that anything is wrong.
func TestSingleDropIsNoticed(t *testing.T) {
	forEach(t, allRequests(), func(t *testing.T, l *link, name string) {
		l.work.Store(int64(100 * time.Millisecond))
		time.AfterFunc(time.Millisecond, func() {
			l.work.Store(0)
			drop(directions["both"], l.wall.open()...)
		})
		start := time.Now()
		l.insist(t, name)
		if took := time.Since(start); took < time.Second || took > noticed {
			t.Errorf("the request took %v", took)
		}
	})
}

// Raft would wait for another election timeout before it repeats a vote.
func TestVotesAreRepeated(t *testing.T) {
	forEach(t, []string{"RequestVote", "RequestPreVote"}, func(t *testing.T, l *link, name string) {
		l.warm(t)
		drop(directions["both"], l.wall.open()...)
		l.must(t, name)
	})
}

// The peer never learns that the dropped connections have ended. They must not use up its limit.
func TestRepeatedDropsDontLockOut(t *testing.T) {
	forEach(t, []string{"call"}, func(t *testing.T, l *link, name string) {
		for range 12 {
			l.warm(t)
			drop(directions["both"], l.wall.open()...)
			l.insist(t, name)
			l.insist(t, "AppendEntriesPipeline")
		}
	})
}

// A request that is merely slow succeeds at its first attempt.
func TestSlownessIsNotSilence(t *testing.T) {
	for cause, test := range map[string]struct {
		slow func(*link)
		// probes is set if the dialer may try new connections.
		probes bool
	}{
		"slow disk": {slow: func(l *link) { l.work.Store(int64(7 * time.Second)) }},
		"slow link": {slow: func(l *link) {
			l.payload = make([]byte, 56<<10) // a TLS record takes two seconds
			l.wall.rate.Store(8 << 10)
		}},
		"long delay": {probes: true, slow: func(l *link) {
			l.w.net.Delay("a", "b", 900*time.Millisecond)
			l.w.net.Delay("b", "a", 900*time.Millisecond)
		}},
		"frozen peer": {probes: true, slow: func(l *link) {
			// It answers new connections a moment before the old ones.
			l.w.net.Cut("b", "a")
			time.AfterFunc(2900*time.Millisecond, func() { l.w.net.Heal("b", "a") })
			for _, c := range l.wall.open() {
				c.stall(3200 * time.Millisecond)
			}
		}},
		"stall in a long transfer": {slow: func(l *link) {
			l.payload = make([]byte, 256<<10)
			l.wall.rate.Store(64 << 10)
			time.AfterFunc(3*time.Second, func() {
				for _, c := range l.wall.open() {
					c.stall(2 * time.Second)
				}
			})
		}},
	} {
		t.Run(cause, func(t *testing.T) {
			forEach(t, longRequests, func(t *testing.T, l *link, name string) {
				l.warm(t)
				open := l.wall.open()
				made := len(l.wall.made())
				if name == "InstallSnapshot" {
					made++ // it always dials
				}
				test.slow(l)
				l.must(t, name)
				if now := len(l.wall.made()); now != made && !test.probes {
					t.Errorf("%d new connections", now-made)
				}
				time.Sleep(10 * time.Second) // in the bubble: any probe ends
				if now := l.wall.open(); !slices.Equal(now, open) {
					t.Errorf("the open connections have changed: %d, and %d before", len(now), len(open))
				}
			})
		})
	}
}

// While no new connection works, nothing shows that the old one is dead.
func TestUnreachablePeerKeepsItsConnections(t *testing.T) {
	forEach(t, []string{"AppendEntriesPipeline"}, func(t *testing.T, l *link, name string) {
		l.warm(t)
		l.w.net.Isolate("a", "b")
		time.AfterFunc(8*time.Second, func() { l.w.net.Join("a", "b") })
		l.must(t, name)
	})
}

// A link that stalls at the start of every large append looks dead each time. The append must still get across.
func TestRepeatedAppendGetsItsTime(t *testing.T) {
	forEach(t, []string{"AppendEntries"}, func(t *testing.T, l *link, name string) {
		l.work.Store(int64(time.Second))
		for _, at := range []time.Duration{time.Millisecond, noticed} {
			time.AfterFunc(at, func() { l.wall.open()[0].stall(4 * time.Second) })
		}
		l.must(t, name)
		if made := len(l.wall.made()); made != 3 {
			t.Errorf("%d connections, want the first, a probe and the second", made)
		}
	})
}

// A real raft loses its connections in every order. Each loss may pause it for no longer than an election does.
func TestRaftSurvivesDroppedConnections(t *testing.T) {
	gaps := []time.Duration{0, 700 * time.Millisecond, 2500 * time.Millisecond}
	step := 1
	if testing.Short() {
		gaps = gaps[2:]
		step = 3
	}
	// The leader has two connections in use per follower. A set of them goes first, and the others follow.
	for _, gap := range gaps {
		for first := 0; first < 1<<4; first += step {
			t.Run(fmt.Sprintf("%v/%04b", gap, first), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { dropInTwoSteps(t, first, gap) })
			})
		}
	}
}

func dropInTwoSteps(t *testing.T, first int, gap time.Duration) {
	var wall firewall
	w := newWorld(t)
	w.change = wall.install
	servers := cluster(t, w, 3)
	leader := leaderOf(t, servers)
	put(t, leader, 0, 1)
	time.Sleep(time.Second) // in the bubble: the pipelines start
	term := leader.raft.CurrentTerm()
	rest := wall.open()
	used := wall.usedBy(leader.host, time.Second)
	if len(used) != 4 {
		t.Fatalf("the leader uses %d connections", len(used))
	}
	for i, c := range used {
		if first&(1<<i) != 0 {
			drop(directions["both"], c)
		}
	}
	time.AfterFunc(gap, func() { drop(directions["both"], rest...) })

	start := time.Now()
	last := start
	var longest time.Duration
	for time.Since(start) < 15*time.Second {
		for _, s := range servers {
			if err := s.raft.Apply(nil, 0).Error(); errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) {
				continue
			}
			longest = max(longest, time.Since(last))
			last = time.Now()
		}
		time.Sleep(100 * time.Millisecond) // in the bubble
	}
	longest = max(longest, time.Since(last))
	limit := 2 * noticed
	if leader.raft.CurrentTerm() != term {
		limit = 8 * time.Second // elections take a random time, but a dead pipeline would take longer
	}
	if longest > limit {
		t.Errorf("writes paused for %v", longest)
	}
}
