package transport_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// These tests check that a deposed leader's uncommitted entries never affect other nodes' logs.
// Raft alone doesn't guarantee that.

// follower is a Role with the state and term that a test sets.
type follower struct {
	state raft.RaftState
	term  uint64
}

func (f *follower) State() raft.RaftState { return f.state }
func (f *follower) CurrentTerm() uint64   { return f.term }

// TestOnlyRaftChangesItsState checks that every heartbeat reaches raft's main goroutine, and that the transport only
// answers those of a leader that raft already follows.
func TestOnlyRaftChangesItsState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b, client, server := rpcPair(t)
		seen := 0
		serve(t, server, func(raft.RPC) (any, error) { seen++; return new(raft.AppendEntriesResponse), nil })
		server.SetHeartbeatHandler(func(raft.RPC) { t.Error("raft got a heartbeat beside its main goroutine") })
		beat := &raft.AppendEntriesRequest{RPCHeader: header(a), Term: 3, Leader: []byte(a.NodeID())}
		for i, role := range []*follower{nil, {raft.Leader, 2}, {raft.Follower, 2}, {raft.Candidate, 3}, {raft.Follower, 4}, {raft.Follower, 3}} {
			if role != nil {
				server.Watch(role)
			}
			var resp raft.AppendEntriesResponse
			err := client.AppendEntries(b.ServerID(), b.raftAddr(), beat, &resp)
			synctest.Wait()
			follows := role != nil && *role == follower{raft.Follower, 3}
			if err != nil || resp.Success != follows || seen != i+1 {
				t.Errorf("%+v: %+v, %v; raft has seen %d", role, resp, err, seen)
			}
		}
	})
}

// TestDeposedLeaderSendsNoEntries checks that an append is not sent if its term has ended. It might
// mix entries from two logs.
func TestDeposedLeaderSendsNoEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b, client, server := rpcPair(t)
		reached := 0
		serve(t, server, func(raft.RPC) (any, error) { reached++; return new(raft.AppendEntriesResponse), nil })
		p, err := client.AppendEntriesPipeline(b.ServerID(), b.raftAddr())
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		for _, term := range []uint64{3, 4} { // the request has term 3
			client.Watch(&follower{raft.Leader, term})
			err := client.AppendEntries(b.ServerID(), b.raftAddr(), appendRequest(a), new(raft.AppendEntriesResponse))
			_, perr := p.AppendEntries(appendRequest(a), new(raft.AppendEntriesResponse))
			if ended := term != 3; (err != nil) != ended || (perr != nil) != ended {
				t.Errorf("in term %d: %v, %v", term, err, perr)
			}
		}
		synctest.Wait()
		if reached != 2 {
			t.Errorf("%d appends arrived", reached)
		}
	})
}

// TestUncomparedEntriesAreNotCommitted covers a leader whose commit index is beyond the entries that it has
// compared with a follower, as when it retries after a pause. The follower may have uncommitted
// entries from an earlier leader there, which raft 1.7.3 alone would commit.
func TestUncomparedEntriesAreNotCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		leader, follower := newServer(t, w, "n0", raft.Configuration{}), newServer(t, w, "n1", raft.Configuration{})
		var conf raft.Configuration
		for _, s := range []*server{leader, follower} {
			conf.Servers = append(conf.Servers, raft.Server{ID: s.ServerID(), Address: raft.ServerAddress(s.NodeID())})
		}
		leader.live.pinned = conf
		if err := raft.BootstrapCluster(raftConfig(follower), follower.store, follower.store, follower.snaps, nil, conf); err != nil {
			t.Fatal(err)
		}
		word := func(index, term uint64, text string) *raft.Log {
			return &raft.Log{Index: index, Term: term, Type: raft.LogCommand, Data: []byte(text)}
		}
		if err := follower.store.StoreLogs([]*raft.Log{word(2, 1, "both"), word(3, 1, "never committed")}); err != nil {
			t.Fatal(err)
		}
		follower.boot(t)
		defer follower.halt(t)
		session, err := leader.AttachRaft()
		if err != nil {
			t.Fatal(err)
		}
		tell := func(prev, prevTerm uint64, entries ...*raft.Log) {
			t.Helper()
			req := &raft.AppendEntriesRequest{
				RPCHeader: header(leader.node), Term: 2, Leader: []byte(leader.NodeID()),
				PrevLogEntry: prev, PrevLogTerm: prevTerm, Entries: entries, LeaderCommitIndex: 4,
			}
			var resp raft.AppendEntriesResponse
			if err := session.AppendEntries(follower.ServerID(), raft.ServerAddress(follower.NodeID()), req, &resp); err != nil || !resp.Success {
				t.Fatalf("%+v, %v", resp, err)
			}
			synctest.Wait()
		}
		tell(1, 1, word(2, 1, "both"))
		tell(2, 1)
		if got := follower.fsm.get(); !slices.Equal(got, []string{"both"}) {
			t.Errorf("applied: %q", got)
		}
		tell(2, 1, word(3, 2, "committed"), word(4, 2, "too"))
		if got := follower.fsm.get(); !slices.Equal(got, []string{"both", "committed", "too"}) {
			t.Errorf("applied: %q", got)
		}
	})
}
