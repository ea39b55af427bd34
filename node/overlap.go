package node

import (
	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/node/raftstore"
)

// syncedCommits is a session that announces no commit index beyond the synced end of this node's log.
// raftstore.Overlap explains why.
type syncedCommits struct {
	raftSession
	log *raftstore.Overlap
}

// AppendEntries implements raft.Transport.
func (s syncedCommits) AppendEntries(id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	req.LeaderCommitIndex = s.log.Synced(req.LeaderCommitIndex)
	return s.raftSession.AppendEntries(id, target, req, resp)
}

// AppendEntriesPipeline implements raft.Transport.
func (s syncedCommits) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := s.raftSession.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return syncedPipeline{p, s.log}, nil
}

type syncedPipeline struct {
	raft.AppendPipeline
	log *raftstore.Overlap
}

// AppendEntries implements raft.AppendPipeline.
func (p syncedPipeline) AppendEntries(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	req.LeaderCommitIndex = p.log.Synced(req.LeaderCommitIndex)
	return p.AppendPipeline.AppendEntries(req, resp)
}
