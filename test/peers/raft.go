package main

import (
	"context"
	"errors"

	"github.com/exonode/exonode/chaos/bench"
	"github.com/exonode/exonode/chaos/bench/limits"
)

// raftAlone is the machine's limit: Exonode's Raft library with group commit, but without a network, a
// state machine or clients.
type raftAlone struct {
	*limits.Raft
	raftSystem
}

type raftSystem struct{ net *network }

func (s raftSystem) start(_ context.Context, dir string, nodes int) (bench.Peer, error) {
	r, err := limits.NewRaft(dir, nodes)
	return raftAlone{r, s}, err
}

// Version implements bench.Peer.
func (raftAlone) Version() string { return "hashicorp/raft with raft-wal, in one process" }

// PIDs implements bench.Peer.
func (raftAlone) PIDs() []int { return nil }

// Connect implements bench.Peer.
func (r raftAlone) Connect(_ context.Context, writers int, payload []byte) (bench.Conn, error) {
	if r.net.roundTrip > 0 {
		return bench.Conn{}, errors.ErrUnsupported
	}
	apply, stop := r.Grouped(writers)
	return bench.Conn{
		Submit: func(context.Context, int, string) error { return apply(payload) },
		Close:  func() error { stop(); return nil },
	}, nil
}

// Check implements bench.Peer. An empty state machine has nothing to count.
func (raftAlone) Check(context.Context, uint64) error { return nil }
