package rafthost

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/node/raftstore"
)

// errCompacted makes raft read its log again. It then misses the entries, and sends a snapshot.
var errCompacted = errors.New("a snapshot has replaced the entries to send")

// checkAppend sees every append before it leaves this node. It refuses the placeholder of rootedLog. It also lowers
// the commit index to the synced end of the log; raftstore.Overlap explains why.
func checkAppend(req *raft.AppendEntriesRequest, log *raftstore.Overlap) error {
	if slices.ContainsFunc(req.Entries, isPlaceholder) {
		return errCompacted
	}
	req.LeaderCommitIndex = log.Synced(req.LeaderCommitIndex)
	return nil
}

// checkedSession is a session whose appends pass checkAppend.
type checkedSession struct {
	Session
	log *raftstore.Overlap
}

// AppendEntries implements raft.Transport.
func (s checkedSession) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if err := checkAppend(req, s.log); err != nil {
		return err
	}
	return s.Session.AppendEntries(id, target, req, resp)
}

// AppendEntriesPipeline implements raft.Transport.
func (s checkedSession) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := s.Session.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return checkedPipeline{p, s.log}, nil
}

type checkedPipeline struct {
	raft.AppendPipeline
	log *raftstore.Overlap
}

// AppendEntries implements raft.AppendPipeline.
func (p checkedPipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if err := checkAppend(req, p.log); err != nil {
		return nil, err
	}
	return p.AppendPipeline.AppendEntries(req, resp)
}
