package rafthost

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/internal/standby"
	"github.com/exonode/exonode/internal/timing/wait"
)

// This file lets a standby keep up over a long link.

// distantBytes is the size up to which appends to a standby are filled. Raft limits an append to 16 commands, however
// small, so a round trip of 80 ms would allow only 800 commands per second.
const distantBytes = 512 << 10

// entryOverhead is roughly what an entry needs besides its data.
const entryOverhead = 64

// fillAppend adds the log's next entries to an append, up to distantBytes and the index last. Raft continues after the
// request's last entry (replication.go: updateLastAppended and pipelineSend). The transport checks the term afterwards,
// so the entries can't be a later leader's.
func fillAppend(req *raft.AppendEntriesRequest, log raft.LogStore, last uint64) {
	if len(req.Entries) == 0 {
		return
	}
	size := 0
	for _, e := range req.Entries {
		size += len(e.Data) + entryOverhead
	}
	end := req.Entries[len(req.Entries)-1].Index
	for index := end + 1; index <= last && size < distantBytes; index++ {
		next := new(raft.Log)
		if log.GetLog(index, next) != nil {
			return // raft meets the same error next
		}
		req.Entries = append(req.Entries, next)
		size += len(next.Data) + entryOverhead
	}
}

// distantSession is a session that fills the appends to standbys, also after their promotion.
type distantSession struct {
	Session
	host *Host
}

func (h *Host) fill(req *raft.AppendEntriesRequest) {
	if r := h.Current(); r.Leads() {
		fillAppend(req, h.log, r.LastIndex())
	}
}

// AppendEntries implements raft.Transport.
func (s distantSession) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if standby.Marked(id) {
		s.host.fill(req)
	}
	return s.Session.AppendEntries(id, target, req, resp)
}

// AppendEntriesPipeline implements raft.Transport.
func (s distantSession) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := s.Session.AppendEntriesPipeline(id, target)
	if err != nil || !standby.Marked(id) {
		return p, err
	}
	return distantPipeline{p, s.host}, nil
}

type distantPipeline struct {
	raft.AppendPipeline
	host *Host
}

// AppendEntries implements raft.AppendPipeline.
func (p distantPipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.host.fill(req)
	return p.AppendPipeline.AppendEntries(req, resp)
}

// sendingTime is how long a leader keeps the entries that it should forget, so that it can still send them to a standby.
const sendingTime = time.Second

// awaitSending waits for sendingTime if this node leads a standby. Otherwise, each erasure would make the standby
// install a snapshot, and fall behind meanwhile. It returns false if ctx has ended.
func (h *Host) awaitSending(ctx context.Context) bool {
	r := h.Current()
	if !r.Leads() {
		return true
	}
	_, standbys := r.count()
	return standbys == 0 || wait.For(ctx, sendingTime)
}

// count returns how many servers vote or will vote, and how many are standbys.
func (i *Instance) count() (ordinary, standbys int) {
	for _, s := range i.GetConfiguration().Configuration().Servers {
		if standby.Is(s.ID, s.Suffrage == raft.Voter) {
			standbys++
		} else {
			ordinary++
		}
	}
	return ordinary, standbys
}

// Alone reports whether the cluster has a single member, apart from standbys.
func (i *Instance) Alone() bool {
	ordinary, _ := i.count()
	return ordinary == 1
}
