package guarded_test

import (
	"context"
	"fmt"
	"iter"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/test/kit/leaderlog"
)

// builtNode has whatever entries a test gives it, in any epochs. No state machine checks them. It has the newest rules.
type builtNode struct {
	guarded.Node
	builder *ledgertest.Builder
	view    *fsm.View
	records []chain.Record
	// failures has the errors of the entries that can't be read.
	failures map[uint64]error
	// await is the wait for the leader.
	await func() error
}

// newBuiltNode returns a node with only entry 0.
func newBuiltNode(t *testing.T) *builtNode {
	machine := leaderlog.NewFSM(t, ledgertest.NewMemory(), wait.NewGrowth(0))
	leaderlog.Of(t, gates.NewestRules, raft.Server{ID: "n1.a", Address: "n1"}).Apply(machine, 2)
	n := &builtNode{builder: ledgertest.NewBuilder(1), view: machine.View(), failures: map[uint64]error{}}
	n.await = func() error { return nil }
	n.grow(1)
	return n
}

// act adds an entry of workspace system, and returns its sequence.
func (n *builtNode) act(kind, payload string, causes ...uint64) uint64 {
	return n.add(chain.Event{Workspace: catalog.SystemWorkspace, Kind: kind, Payload: []byte(payload), Causes: causes})
}

func (n *builtNode) add(e chain.Event) uint64 {
	seq := n.builder.Head.Size
	e.Source = "test"
	e.ID = fmt.Sprint(seq)
	e.ContentType = api.DefaultContentType
	n.records = append(n.records, n.builder.Seal(&e).Record)
	return seq
}

// grow adds events until the chain has a size.
func (n *builtNode) grow(size uint64) {
	for n.builder.Head.Size < size {
		n.add(chain.Event{Workspace: "shop", Kind: "order.placed", Payload: []byte(`{}`)})
	}
}

// beginEpoch adds a chain.recover, and returns its sequence.
func (n *builtNode) beginEpoch(epoch uint64) uint64 {
	n.builder.Epoch = epoch
	return n.act(catalog.KindChainRecover, `{}`)
}

func (n *builtNode) View() *fsm.View { return n.view }

func (n *builtNode) Head(context.Context) (nodeapi.Head, error) {
	return nodeapi.Head{Head: n.builder.Head, Epoch: n.builder.Epoch}, nil
}

func (n *builtNode) Await(context.Context, nodeapi.Consistency) (uint64, error) {
	err := n.await()
	return n.builder.Head.Size, err
}

func (n *builtNode) Record(_ context.Context, seq uint64) (chain.Record, error) {
	if err := n.failures[seq]; err != nil {
		return chain.Record{}, err
	}
	return n.records[seq], nil
}

func (n *builtNode) Topic(_ context.Context, seq uint64) (seek.Topic, error) {
	return guarded.TopicOf(&n.records[seq])
}

func (n *builtNode) Search(ctx context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	return n.Scan(ctx, q.Filter, q.From, q.To, q.Reverse)
}

func (n *builtNode) Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		for i := range to - from {
			seq := from + i
			if reverse {
				seq = to - 1 - i
			}
			h, err := chain.DecodeHeader(n.records[seq].Header)
			if err != nil {
				panic(err)
			}
			if f.Match(&h) && !yield(n.Record(ctx, seq)) {
				return
			}
		}
	}
}
