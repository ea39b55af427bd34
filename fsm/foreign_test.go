package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

// TestForeignCheckpoint gives a follower the right and a wrong root for each size of its chain. Some of those entries are
// in its store, and the others arrive in the same batch. The checkpoints have no signatures, so the fold refuses the rest.
func TestForeignCheckpoint(t *testing.T) {
	s := &installTest{t: t, leader: newReplica(t, ledgertest.NewMemory())}
	h := newHistory(t)
	h.version = gates.ForkRules
	logs := []*raft.Log{h.servers("n1"), h.genesis(gates.Development)}
	s.leader.apply(logs...)
	var trees []chain.Meta
	for i := range 2 * chain.TileWidth {
		l := h.batch(s.leader.View().Revision(), h.event(fmt.Sprint(i), "{}"))
		s.leader.apply(l)
		logs = append(logs, l)
		trees = append(trees, s.leader.store.Meta())
	}
	var records []fsm.Proposal
	for _, tree := range trees {
		for _, root := range []chain.Hash{tree.Root, {1}} {
			payload := fmt.Sprintf(`{"tree_size":%d,"root_hash":"%v"}`, tree.Head.Size, root)
			records = append(records, h.system(s.leader.View(), fmt.Sprint("record-", len(records)), catalog.KindChainCheckpoint, payload))
		}
	}
	logs = append(logs, h.batch(s.leader.View().Revision(), records...))

	store := s.open(vfs.NewMem())
	defer store.Close()
	follower, _, _ := s.machine(store)
	const stored = 300
	follower.ApplyBatch(logs[:stored])
	responses := follower.ApplyBatch(logs[stored:])
	results := responses[len(responses)-1].(*fsm.BatchResult).Results
	for i := range records {
		wrong := i%2 == 1
		if foreign := strings.Contains(fmt.Sprint(results[i].Err), "another history"); foreign != wrong {
			t.Errorf("%s: got %v, want a refusal as foreign: %t", records[i].Payload, results[i].Err, wrong)
		}
	}
}
