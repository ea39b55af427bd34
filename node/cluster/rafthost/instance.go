package rafthost

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/cluster/rafthost/failover"
	"github.com/exonode/exonode/transport"
)

// Session is the raft.Transport of one instance. *transport.RaftTransport implements it.
type Session interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
	Watch(transport.Role)
	// Election returns nil if only raft's timers can start an election, as in some tests.
	Election() *transport.Election
}

// Instance is one run of raft, with its session of the transport. It overrides the calls whose
// futures raft may never answer: at shutdown, raft drops the requests that are queued for it or for
// the state machine (fsm.go, runFSM). These futures end with raft.ErrRaftShutdown instead, and
// their outcome is unknown.
type Instance struct {
	*raft.Raft
	session Session
	// ended is closed once all of raft's goroutines have ended.
	ended chan struct{}
	once  sync.Once
	// pause holds back work that the next leader would repeat. It may be nil.
	pause func() (resume func())
	// watch is nil if only raft's timers start elections.
	watch *failover.Watch
}

// shutdown stops raft and waits for it. It may be called twice.
func (i *Instance) shutdown() (err error) {
	i.once.Do(func() {
		stopped := i.Raft.Shutdown()
		// Raft waits for its running RPCs, which would take seconds if a peer is silent.
		err = i.session.Close()
		if i.watch != nil {
			i.watch.Stop()
		}
		err = errors.Join(stopped.Error(), err)
		close(i.ended)
	})
	return err
}

// future is a future of raft that ends at the latest with its instance.
type future struct {
	raft.Future
	ended <-chan struct{}
}

// Error implements raft.Future. If raft ends without an answer, the goroutine leaks until the
// process exits.
func (f future) Error() error {
	answer := make(chan error, 1)
	go func() { answer <- f.Future.Error() }()
	select {
	case err := <-answer:
		return err
	case <-f.ended:
		return raft.ErrRaftShutdown
	}
}

// Callers see Index and Response only if raft's own future has them.
func (f future) Index() uint64 { return f.Future.(raft.IndexFuture).Index() }
func (f future) Response() any { return f.Future.(raft.ApplyFuture).Response() }

func (i *Instance) Apply(command []byte, timeout time.Duration) raft.ApplyFuture {
	return future{i.Raft.Apply(command, timeout), i.ended}
}

func (i *Instance) Barrier(timeout time.Duration) raft.Future {
	return future{i.Raft.Barrier(timeout), i.ended}
}

func (i *Instance) AddNonvoter(id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture {
	return future{i.Raft.AddNonvoter(id, address, prevIndex, timeout), i.ended}
}

func (i *Instance) AddVoter(id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture {
	return future{i.Raft.AddVoter(id, address, prevIndex, timeout), i.ended}
}

func (i *Instance) DemoteVoter(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture {
	return future{i.Raft.DemoteVoter(id, prevIndex, timeout), i.ended}
}

func (i *Instance) RemoveServer(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture {
	return future{i.Raft.RemoveServer(id, prevIndex, timeout), i.ended}
}

func (i *Instance) LeadershipTransfer() raft.Future {
	return i.paused(i.Raft.LeadershipTransfer)
}

func (i *Instance) LeadershipTransferToServer(id raft.ServerID, address raft.ServerAddress) raft.Future {
	return i.paused(func() raft.Future { return i.Raft.LeadershipTransferToServer(id, address) })
}

// paused runs a transfer of leadership during a pause. The pause ends with the future's Error.
func (i *Instance) paused(transfer func() raft.Future) raft.Future {
	resume := func() {}
	if i.pause != nil {
		resume = i.pause()
	}
	f := future{transfer(), i.ended}
	return outcome(sync.OnceValue(func() error {
		defer resume()
		return f.Error()
	}))
}

// outcome is a function as a raft.Future.
type outcome func() error

func (o outcome) Error() error { return o() }

// LastContact returns when a leader was last heard. Raft itself doesn't notice that while it waits for its disk.
func (i *Instance) LastContact() time.Time {
	contact := i.Raft.LastContact()
	if e := i.session.Election(); e != nil {
		if heard, _ := e.Heard(); heard.After(contact) {
			return heard
		}
	}
	return contact
}

// electIfAlone starts the election at once if this node is the cluster's only member, since no
// leader's heartbeat can arrive. Raft has no call for that, but its timer fires whenever the
// heartbeat timeout is lowered. Raft still decides whether the node may stand.
func (i *Instance) electIfAlone() error {
	if !i.Alone() {
		return nil
	}
	usual := i.ReloadableConfig()
	longer := usual
	longer.HeartbeatTimeout++
	longer.ElectionTimeout++
	if err := errors.Join(i.ReloadConfig(longer), i.ReloadConfig(usual)); err != nil {
		return fmt.Errorf("start the election: %w", err)
	}
	return nil
}

// Leads reports whether this node leads. i may be nil.
func (i *Instance) Leads() bool { return i != nil && i.State() == raft.Leader }

// LeaderID returns the node ID of the leader, or "". i may be nil.
func (i *Instance) LeaderID() string {
	if i == nil {
		return ""
	}
	_, id := i.LeaderWithID()
	return fsm.NodeID(string(id))
}

// Transfer transfers leadership to a server, or to the best one if to is the zero value.
func (i *Instance) Transfer(to raft.Server) error {
	if to.ID == "" {
		return i.LeadershipTransfer().Error()
	}
	return i.LeadershipTransferToServer(to.ID, to.Address).Error()
}
