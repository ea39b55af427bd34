package transport_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/transport"
)

// If all of a leader's connections to a follower die at once and new ones work, appends must not
// try the old ones in turn. An append in progress is repeated on a new connection.
func TestOldConnectionsEndTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var old oldConns
		_, a, b, client, server := rpcPair(t, old.of("a"))
		asked := make(chan struct{})
		serve(t, server, func(raft.RPC) (any, error) { <-asked; return &raft.AppendEntriesResponse{Success: true}, nil })
		send := func(req *raft.AppendEntriesRequest) error {
			return client.AppendEntries(b.ServerID(), b.raftAddr(), req, new(raft.AppendEntriesResponse))
		}
		beat := &raft.AppendEntriesRequest{RPCHeader: header(a), Term: 3, Leader: []byte(a.NodeID())}
		var rpcs sync.WaitGroup // at once, so that each has a connection
		for _, req := range []*raft.AppendEntriesRequest{beat, appendRequest(a), appendRequest(a)} {
			rpcs.Go(func() {
				if err := send(req); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		close(asked)
		rpcs.Wait()
		if n := old.made.Load(); n != 3 {
			t.Fatalf("%d connections, want one for each RPC", n)
		}

		old.cut()
		time.Sleep(time.Second) // in the bubble: the connections stay silent
		start := time.Now()
		slow := make(chan error, 1)
		go func() { slow <- send(appendRequest(a)) }()
		synctest.Wait()
		if err := send(beat); !errors.Is(err, transport.ErrInterrupted) {
			t.Errorf("a heartbeat on a dead connection: %v", err)
		}
		for _, req := range []*raft.AppendEntriesRequest{beat, appendRequest(a)} {
			if err := send(req); err != nil {
				t.Errorf("then: %v", err)
			}
		}
		if d := time.Since(start); d > 2*time.Second {
			t.Errorf("the follower was out of reach for %v", d)
		}
		if err := <-slow; err != nil || time.Since(start) > 2*time.Second {
			t.Errorf("an append that was under way: %v after %v", err, time.Since(start))
		}
	})
}

// An unanswered heartbeat ends the idle call connections to that node, so that the next call isn't lost on
// one. Calls in progress, and connections to other nodes, stay.
func TestIdleCallsEndWithHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var old oldConns
		w, a, b, client, server := rpcPair(t, old.of("a"), func(c *transport.Config) { c.Limits.Beat = time.Second }) // before any ping
		other := w.start(t, "c")
		other.echo(transport.ClassFetch)
		b.echo(transport.ClassCall)
		serve(t, server, func(raft.RPC) (any, error) { return &raft.AppendEntriesResponse{Success: true}, nil })
		beat := func() error {
			req := &raft.AppendEntriesRequest{RPCHeader: header(a), Term: 3, Leader: []byte(a.NodeID())}
			return client.AppendEntries(b.ServerID(), b.raftAddr(), req, new(raft.AppendEntriesResponse))
		}
		echo := func(to *node, class transport.Class) error {
			_, err := a.call(to, class, "echo", "")
			return err
		}
		if err := errors.Join(beat(), echo(b, transport.ClassCall)); err != nil {
			t.Fatal(err)
		}
		old.cut()
		if err := echo(other, transport.ClassFetch); err != nil {
			t.Fatal(err)
		}
		answer, slow := make(chan struct{}), make(chan error, 1)
		b.Handle(transport.ClassFetch, "slow", func(context.Context, transport.Peer, []byte) ([]byte, error) { <-answer; return nil, nil })
		go func() { _, err := a.call(b, transport.ClassFetch, "slow", ""); slow <- err }()
		time.Sleep(time.Millisecond) // in the bubble: the last word on each connection is older than the heartbeat

		if err := beat(); !errors.Is(err, transport.ErrInterrupted) {
			t.Fatalf("a heartbeat on a dead connection: %v", err)
		}
		synctest.Wait()
		if err := echo(b, transport.ClassCall); err != nil {
			t.Errorf("the next call: %v", err)
		}
		close(answer)
		if err := <-slow; err != nil {
			t.Errorf("a call that was in progress: %v", err)
		}
		if n := other.Stats().Connections; n != 1 {
			t.Errorf("another node has %d connections, want 1", n)
		}
	})
}
