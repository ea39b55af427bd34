package node

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/cluster/rafthost"
	"github.com/exonode/exonode/node/datadir"
)

// Time limits for parts of a shutdown.
const (
	farewell = 3 * time.Second // to deliver boot.shutdown and transfer leadership
	goodbye  = time.Second     // to leave gossip
)

// shutdown stops the node in this order:
//
//  1. The node reports that it isn't ready, so that load balancers stop sending requests.
//     The forwarder finishes its batches.
//  2. boot.shutdown is recorded, and delivered if there is a leader.
//  3. Leadership is transferred, so that the other nodes need no election.
//  4. The pipeline stops, and answers waiting events. Raft still runs, because commands in
//     flight can only end through it.
//  5. Raft stops once it has applied its log. Then the API, the connections to peers and gossip
//     stop: they may use raft until the end.
//  6. A node that is no longer a member deletes its signing keys.
//  7. The stores close. Nothing writes to them any more.
//
// Every step runs, even if others fail.
func (n *Node) shutdown(stopPipeline func(), pipelineDone <-chan struct{}, stopBackground func(), group *errgroup.Group) error {
	n.enter(Stopping)
	defer n.forwarder.Pause()()
	var errs []error
	ctx, cancel := context.WithTimeout(context.Background(), farewell)
	defer cancel()
	reason := "stopped"
	if n.operator.membership.Err() != nil {
		reason = "left the cluster"
	}
	head := n.store.head()
	errs = append(errs, n.journal.Record("shutdown", "", catalog.BootShutdown{
		NodeID: n.id, Reason: reason, HeadSeq: int64(head.Size) - 1, HeadHash: head.Hash.String(),
	}))
	r := n.host.Current()
	if r != nil && reason == "stopped" {
		n.awaitOutbox(ctx, pipelineDone)
		if r.Leads() && !r.Alone() {
			if err := handOver(ctx, r); err != nil {
				n.log.Warn("failed to transfer leadership before shutdown", "error", err)
			}
		}
	}
	stopPipeline()
	<-pipelineDone
	if r != nil && reason == "stopped" {
		n.host.AwaitApplied(ctx)
	}
	errs = append(errs, n.host.Stop())
	if err := n.net.gossip.Leave(goodbye); err != nil {
		n.log.Debug("failed to leave gossip", "error", err)
	}
	stopBackground()
	errs = append(errs, group.Wait())
	if n.operator.retired.Load() {
		errs = append(errs, checkpoints.DeleteKeys(n.store.dir.Path(datadir.KeysDir), n.store.dir.SigningFiles()))
	}
	errs = append(errs, n.close())
	err := errors.Join(errs...)
	if err == nil {
		n.log.Info("shutdown complete", "reason", reason)
	}
	return err
}

// awaitOutbox gives the outbox time to be delivered, as long as there is a leader and the
// pipeline runs.
func (n *Node) awaitOutbox(ctx context.Context, pipelineDone <-chan struct{}) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for n.store.dir.Outbox.Len() > 0 && n.net.members.Leader() != "" {
		select {
		case <-ctx.Done():
			return
		case <-pipelineDone:
			return
		case <-tick.C:
		}
	}
}

func handOver(ctx context.Context, r *rafthost.Instance) error {
	done := make(chan error, 1)
	go func() { // ends at raft's own deadlines
		// The barrier tells the other nodes that everything before it is committed. They may be
		// stopping too, and never hear from another leader.
		err := r.Barrier(barrierTimeout).Error()
		if err == nil {
			err = r.LeadershipTransfer().Error()
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// close closes what New opened, in reverse order. It may be called twice, and after New has
// failed halfway.
func (n *Node) close() error {
	errs := []error{closeOpen(n.server)}
	if n.host != nil {
		errs = append(errs, n.host.Stop())
	}
	if n.net != nil {
		errs = append(errs, n.net.close())
		if n.server == nil {
			errs = append(errs, closeOpen(n.net.apiListener))
		}
	}
	return errors.Join(append(errs, closeOpen(n.store.dir))...)
}
