package main

import (
	"context"

	"github.com/exonode/exonode/bench"
	"github.com/exonode/exonode/bench/limits"
)

// raftAlone is the machine's limit: Exonode's Raft library with group commit, but without a network, a
// state machine or clients.
type raftAlone struct{ *limits.Raft }

func startRaft(_ context.Context, dir string, nodes int) (bench.Peer, error) {
	r, err := limits.NewRaft(dir, nodes)
	return raftAlone{r}, err
}

// Version implements bench.Peer.
func (raftAlone) Version() string { return "hashicorp/raft with raft-wal, in one process" }

// PIDs implements bench.Peer.
func (raftAlone) PIDs() []int { return nil }

// Connect implements bench.Peer.
func (r raftAlone) Connect(_ context.Context, writers int, payload []byte) (bench.Conn, error) {
	apply, stop := r.Grouped(writers)
	return bench.Conn{
		Submit: func(context.Context, int, string) error { return apply(payload) },
		Close:  func() error { stop(); return nil },
	}, nil
}

// Check implements bench.Peer. An empty state machine has nothing to count.
func (raftAlone) Check(context.Context, uint64) error { return nil }
