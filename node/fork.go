package node

import (
	"context"
)

// untilFork returns a context that also ends when the node learns of a fork.
func (p *process) untilFork(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-p.board.Forked():
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// stopOnFork stops raft once the node learns of a fork, so that it neither votes nor changes its files.
func (n *Node) stopOnFork(ctx context.Context) error {
	select {
	case <-n.board.Forked():
		return n.host.stop()
	case <-ctx.Done():
		return nil
	}
}
