package deletion_test

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
)

// callsNode searches a ledger of its own, since the events of a guardedtest.Node have no subject.
type callsNode struct {
	*guardedtest.Node
	store *ledger.Store
}

func (n callsNode) Await(context.Context, nodeapi.Consistency) (uint64, error) {
	return n.store.Meta().Head.Size, nil
}

func (n callsNode) Search(ctx context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	ctx = context.WithoutCancel(ctx)
	return n.store.Reader(ctx, ledger.ReachPeers).Search(ctx, q)
}

// TestErasureSelectsCallsWithoutPermit has calls that were never permitted. Only their own entries have their arguments.
func TestErasureSelectsCallsWithoutPermit(t *testing.T) {
	store, err := ledger.Create("ledger", ledger.Options{FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	builder := ledgertest.NewBuilder(1)
	call := func(kind, subject, arguments string) uint64 {
		seq := builder.Head.Size
		err := store.Commit(builder.Next(chain.Event{
			Workspace: "shop", Source: "agent", ID: fmt.Sprint(seq), Kind: catalog.KindGovernanceCall,
			Subject: gates.CallSubject(kind, subject), Payload: []byte(arguments), ContentType: api.DefaultContentType,
		}))
		if err != nil {
			t.Fatal(err)
		}
		return seq
	}
	call("genesis", "", `{}`) // the builder makes entry 0 the genesis
	refundAnn := call("order.refund", "ann", `{"amount":5}`)
	refundBob := call("order.refund", "bob", `{"amount":50}`)
	mailAnn := call("mail.send", "ann", `{"amount":0}`)

	node := guardedtest.NewNode(t)
	access := guardedtest.With("", gates.Auditor)
	eraser := new(previewer)
	s := serviceOf(t, node, access)
	s.Reader = access.Reader(callsNode{node, store})
	s.Eraser = eraser
	for _, test := range []struct {
		selection map[string]string
		want      []uint64
	}{
		{map[string]string{"kind": "order.refund"}, []uint64{refundAnn, refundBob}},
		{map[string]string{"subject": "ann"}, []uint64{refundAnn, mailAnn}},
		{map[string]string{"kind": "order.refund", "subject": "ann"}, []uint64{refundAnn}},
		{map[string]string{"where": "amount > 10"}, []uint64{refundBob}},
		{map[string]string{"where": "event.kind == 'mail.send'"}, []uint64{mailAnn}},
		{map[string]string{"workspace": "clinic", "subject": "ann"}, nil},
	} {
		if _, err := s.PreviewErasure(t.Context(), api.ErasureRequest{Selection: test.selection}); err != nil {
			t.Fatalf("%v: %v", test.selection, err)
		}
		if got := eraser.targets.Sequences; !slices.Equal(got, test.want) {
			t.Errorf("%v: selected %v, want %v", test.selection, got, test.want)
		}
	}
}
