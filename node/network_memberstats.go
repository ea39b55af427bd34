package node

import (
	"cmp"
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health/lastcopy"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/transport"
)

// This file has the reports that members give each other about their progress and storage.

// serverStats is a node's replication progress and clock. Members send it to each other as JSON, so its
// field names are part of the peer protocol.
type serverStats struct {
	Contact     time.Duration
	Term, Index uint64
	Applied     uint64
	// State and Entries are for display.
	State   string
	Entries uint64
	// Clock is the time on the node's clock, in Unix nanoseconds.
	Clock int64
	// Build is the revision of the node's program, and Rules the newest rules version that it supports.
	// HoldsRules is Config.HoldRules.
	Build      string
	Rules      uint64
	HoldsRules bool
	// Version is Config.Version.
	Version string `json:",omitempty"`
	// Storage is the state of its files and disk.
	Storage *api.StorageStatus
	// Webhook is nil unless the node leads and its webhook fails.
	Webhook *nodeapi.WebhookFailure `json:",omitempty"`
	// LargeCommands is set if the node has the memory for them.
	LargeCommands bool `json:",omitempty"`
	// Standbys has what the standbys lack, by node ID. Only a leader knows that.
	Standbys map[string]api.StandbyLag `json:",omitempty"`
}

// copyTo adds what a member reports about itself to its status.
func (s serverStats) copyTo(m *nodeapi.Member) {
	m.State = s.State
	m.Applied = s.Applied
	m.Entries = s.Entries
	m.Version = cmp.Or(s.Version, m.Version)
	m.Build = s.Build
	m.Rules = s.Rules
	m.HoldsRules = s.HoldsRules
	m.Storage = s.Storage
}

// takesLargeCommands reports whether a leader may send this node large commands.
func (s *storage) takesLargeCommands() bool {
	return s.cfg.LargeCommands && s.view().Rules() >= gates.LargeCommandRules
}

// localStats reports this node's replication progress and clock to other members.
func (o *operator) localStats(context.Context, struct{}) (none serverStats, err error) {
	r := o.host.Current()
	if r == nil && o.board.State().Forked == "" {
		return none, &transport.RemoteError{Code: "not_ready", Message: "raft is not running"}
	}
	s := serverStats{
		Applied:       o.store.ledger.Meta().Applied,
		Entries:       o.store.head().Size,
		Clock:         o.faults.Now().UnixNano(),
		Version:       o.cfg.Version,
		Build:         o.cfg.Build,
		Rules:         gates.NewestRules,
		HoldsRules:    o.cfg.HoldRules,
		Storage:       o.condition.status(),
		Webhook:       webhookFailure(o.webhook),
		LargeCommands: o.store.takesLargeCommands(),
		Standbys:      o.planner.standbys.lags(),
	}
	if s.Storage.Forked != "" {
		// Raft stops, or has never started. Without a term and an index, autopilot treats the node as unhealthy.
		s.State = raft.Shutdown.String()
		s.Contact = time.Since(o.started)
		return s, nil
	}
	if s.Term, err = strconv.ParseUint(r.Stats()["last_log_term"], 10, 64); err != nil {
		return none, err
	}
	if r.State() != raft.Leader {
		s.Contact = time.Since(r.LastContact())
	}
	s.Index = r.LastIndex()
	s.State = r.State().String()
	return s, nil
}

// storageOfMembers asks all members for the state of their files.
func (n *network) storageOfMembers(ctx context.Context) []lastcopy.Member {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	servers := n.members.Configuration().Servers
	all := make([]lastcopy.Member, len(servers))
	var wg sync.WaitGroup
	for i, server := range servers {
		id := fsm.NodeID(string(server.ID))
		all[i] = lastcopy.Member{ID: id, Leaving: n.members.RemovalRecorded(id)}
		wg.Go(func() {
			if s, err := n.stats(ctx, id, struct{}{}); err == nil {
				all[i].Storage = s.Storage
			}
		})
	}
	wg.Wait()
	return all
}

// storageWithLeader implements acts.Config.Storage.
func (n *network) storageWithLeader(ctx context.Context) (leader *api.StorageStatus, all []*api.StorageStatus) {
	for _, m := range n.storageOfMembers(ctx) {
		all = append(all, m.Storage)
		if m.ID == n.members.Leader() {
			leader = m.Storage
		}
	}
	return leader, all
}
