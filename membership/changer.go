package membership

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"
)

// Recorder commits the entry that records a change. If it fails, the change isn't made. It
// must honour ctx.
type Recorder func(ctx context.Context, a Action) error

// enqueueLimit is how long raft may take to add a change to its queue.
const enqueueLimit = 5 * time.Second

// Changer makes all changes to the raft configuration, one at a time. It records each change in
// the chain first. *raft.Raft implements the autopilot.Raft that it changes.
type Changer struct {
	raft   autopilot.Raft
	record Recorder
	log    *slog.Logger
	// turn has room for one token, which a caller sends before a change. Unlike a mutex, it
	// lets callers stop waiting when their context ends.
	turn chan struct{}
}

// NewChanger returns a Changer.
func NewChanger(r autopilot.Raft, record Recorder, log *slog.Logger) *Changer {
	return &Changer{raft: r, record: record, log: log, turn: make(chan struct{}, 1)}
}

// Apply carries out one action of a plan, and returns once the new configuration is committed.
// If the configuration already is as requested, it does nothing. ctx limits the wait for other
// changes and for the entry. Once raft has accepted the change, Apply waits until raft
// decides it, at the latest when this node loses leadership.
func (c *Changer) Apply(ctx context.Context, a Action) error {
	if a.Do == DoWait || a.Do == DoHold || a.Do == DoRefuse {
		return nil
	}
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if done, err := c.done(a); done || err != nil {
		return err
	}
	if a.Record != "" {
		if err := c.record(ctx, a); err != nil {
			return fmt.Errorf("membership: record %s of %s: %w", a.Record, a.NodeID, err)
		}
	}
	if err := c.change(a); err != nil {
		return fmt.Errorf("membership: %s %s: %w", a.Do, a.NodeID, err)
	}
	c.log.Info("changed cluster membership", "change", a.Do, "member", a.NodeID, "server", a.ServerID, "reason", a.Reason)
	return nil
}

// done reports whether the configuration already is as the action would make it.
func (c *Changer) done(a Action) (bool, error) {
	if a.Do == DoNote || a.Do == DoTransfer {
		return false, nil
	}
	s, member, err := configured(c.raft, raft.ServerID(a.ServerID))
	if err != nil {
		return false, err
	}
	switch a.Do {
	case DoAdd:
		return member, nil
	case DoRemove:
		return !member, nil
	case DoPromote:
		return member && s.Suffrage == raft.Voter, nil
	case DoDemote:
		return !member || s.Suffrage == raft.Nonvoter, nil
	default:
		return false, nil
	}
}

func (c *Changer) change(a Action) error {
	id := raft.ServerID(a.ServerID)
	addr := raft.ServerAddress(a.NodeID)
	switch a.Do {
	case DoAdd:
		return c.raft.AddNonvoter(id, addr, 0, enqueueLimit).Error()
	case DoPromote:
		return c.raft.AddVoter(id, addr, 0, enqueueLimit).Error()
	case DoDemote:
		return c.raft.DemoteVoter(id, 0, enqueueLimit).Error()
	case DoRemove:
		return c.raft.RemoveServer(id, 0, enqueueLimit).Error()
	case DoTransfer:
		return c.raft.LeadershipTransferToServer(id, addr).Error()
	case DoNote:
		return nil
	default:
		return fmt.Errorf("unknown action %q", a.Do)
	}
}

// recordingRaft is the raft instance that autopilot gets. Its changes go through the Changer, with
// the run's context.
type recordingRaft struct {
	autopilot.Raft
	ctx     context.Context // of the run, since autopilot's calls have none
	changer *Changer
	input   func() PlanInput
}

func (w recordingRaft) apply(do Do, record string, id raft.ServerID, addr raft.ServerAddress) raft.IndexFuture {
	if addr == "" {
		s, _, _ := configured(w, id) // Apply reports an unreadable configuration
		addr = s.Address
	}
	if do == DoDemote || do == DoRemove {
		if err := MayRemove(w.input(), string(addr)); err != nil {
			return decided{err: err}
		}
	}
	return decided{err: w.changer.Apply(w.ctx, Action{
		Do: do, NodeID: string(addr), ServerID: string(id), Record: record, Reason: "autopilot",
	})}
}

// configured returns a server of raft's latest configuration.
func configured(r autopilot.Raft, id raft.ServerID) (_ raft.Server, member bool, err error) {
	f := r.GetConfiguration()
	if err := f.Error(); err != nil {
		return raft.Server{}, false, fmt.Errorf("membership: read configuration: %w", err)
	}
	for _, s := range f.Configuration().Servers {
		if s.ID == id {
			return s, true, nil
		}
	}
	return raft.Server{}, false, nil
}

func (w recordingRaft) AddNonvoter(id raft.ServerID, addr raft.ServerAddress, _ uint64, _ time.Duration) raft.IndexFuture {
	return w.apply(DoAdd, KindPeerAdd, id, addr)
}

func (w recordingRaft) AddVoter(id raft.ServerID, addr raft.ServerAddress, _ uint64, _ time.Duration) raft.IndexFuture {
	return w.apply(DoPromote, KindPromote, id, addr)
}

func (w recordingRaft) DemoteVoter(id raft.ServerID, _ uint64, _ time.Duration) raft.IndexFuture {
	return w.apply(DoDemote, KindDemote, id, "")
}

func (w recordingRaft) RemoveServer(id raft.ServerID, _ uint64, _ time.Duration) raft.IndexFuture {
	return w.apply(DoRemove, KindPeerRemove, id, "")
}

// decided is a future whose result is already known. It has no index, since autopilot
// never asks for one.
type decided struct{ err error }

func (d decided) Error() error { return d.err }
func (decided) Index() uint64  { return 0 }
