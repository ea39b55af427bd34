package transport

import (
	"github.com/hashicorp/raft"
)

// Raft limits an append by its number of entries, and repeats one that fails unchanged. So an append that is too large
// for a frame would leave the follower behind for ever. AppendEntries therefore sends it in parts.
// A pipeline refuses an append that exceeds a frame, after which raft uses AppendEntries.

// partsPerFrame is the ratio of Limits.RaftFrame to the entries of one part.
const partsPerFrame = 4

// splitAppend returns appends that together have the effect of req. Each has entries of at most limit bytes, or one entry.
func splitAppend(req *raft.AppendEntriesRequest, limit int) []*raft.AppendEntriesRequest {
	var parts []*raft.AppendEntriesRequest
	for {
		n := entriesWithin(req.Entries, limit)
		if n == len(req.Entries) {
			return append(parts, req)
		}
		first := *req
		first.Entries = req.Entries[:n]
		parts = append(parts, &first)

		previous := req.Entries[n-1]
		rest := *req
		rest.Entries = req.Entries[n:]
		rest.PrevLogEntry = previous.Index
		rest.PrevLogTerm = previous.Term
		req = &rest
	}
}

// entriesWithin returns how many of the first entries have at most limit bytes together. The first one always counts.
func entriesWithin(entries []*raft.Log, limit int) int {
	size := 0
	for i, e := range entries {
		size += len(e.Data) + len(e.Extensions)
		if i > 0 && size > limit {
			return i
		}
	}
	return len(entries)
}

// appendInParts sends the parts of an append in order. resp is the answer to the last part, or to the first that fails.
func (r *RaftTransport) appendInParts(
	id raft.ServerID, target raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	for _, part := range splitAppend(req, r.t.cfg.Limits.RaftFrame/partsPerFrame) {
		if err := r.appendEntries(id, target, part, resp); err != nil || !resp.Success {
			return err
		}
	}
	return nil
}
