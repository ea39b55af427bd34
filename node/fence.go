package node

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"
)

// A node is fenced if its chain has forked, or if it has started with a bar. It then doesn't vote, acknowledge or delete,
// but it keeps answering the status.

// untilFenced returns a context that also ends when the node is fenced.
func (p *process) untilFenced(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-p.board.Fenced():
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// runFenced waits until the node is fenced. It then stops raft, so that the node neither votes nor changes its files,
// and finds out what the operator needs to know.
func (n *Node) runFenced(ctx context.Context) error {
	select {
	case <-n.board.Fenced():
	case <-ctx.Done():
		return nil
	}
	if err := n.host.Stop(); err != nil {
		return err
	}
	if err := n.store.ledger.Flush(); err != nil { // no later start applies raft's log
		return fmt.Errorf("sync the ledger: %w", err)
	}
	for _, s := range n.net.servers() { // raft may never have run
		if s.ID != n.host.ID {
			n.net.members.Pin(s.ID, "")
		}
	}
	if n.board.State().Forked != "" {
		return n.net.copies.RunFork(ctx)
	}
	return n.net.copies.RunBar(ctx)
}

// servers returns raft's configuration. A node that was fenced at its start has only the one in its chain.
func (n *network) servers() []raft.Server {
	if n.host.Current() != nil || !n.board.State().Fenced() {
		return n.members.Configuration().Servers
	}
	var servers []raft.Server
	for _, s := range n.store.view().Configuration().Servers {
		server := raft.Server{ID: raft.ServerID(s.ID), Suffrage: raft.Nonvoter}
		if s.Voter {
			server.Suffrage = raft.Voter
		}
		servers = append(servers, server)
	}
	return servers
}
