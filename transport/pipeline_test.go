package transport_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"
)

// After a rejected append, raft reads no more answers, but may send further appends before it notices.
// One of them must fail. If it blocked, the follower would get heartbeats, but never another entry.
func TestUnreadPipelineFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b, client, server := rpcPair(t)
		serve(t, server, func(raft.RPC) (any, error) { return &raft.AppendEntriesResponse{}, nil })
		p, err := client.AppendEntriesPipeline(b.ServerID(), b.raftAddr())
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		for range 100 {
			if _, err := p.AppendEntries(appendRequest(a), new(raft.AppendEntriesResponse)); err != nil {
				if !strings.Contains(err.Error(), "no append of the pipeline has finished") {
					t.Errorf("the append failed for another reason: %v", err)
				}
				return
			}
		}
		t.Error("the pipeline took 100 appends, although no answer was read")
	})
}
