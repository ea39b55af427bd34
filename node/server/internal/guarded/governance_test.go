package guarded_test

import (
	"context"
	"iter"
	"slices"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
)

// shopRequest returns a node with one pending request, in the workspace shop.
func shopRequest(t *testing.T) (*guardedtest.Node, *gates.Request) {
	node := guardedtest.NewNode(t)
	seq := node.Append("shop", guardedtest.Protected, `{"amount":5}`)
	request, _ := node.View().Gates().Request(seq)
	return node, &request
}

func TestHiddenRequestStaysHidden(t *testing.T) {
	node, request := shopRequest(t)
	ctx := t.Context()
	for workspace, visible := range map[string]bool{"shop": true, "clinic": false} {
		access := guardedtest.With(workspace, gates.Reader)
		reader := access.Reader(node)
		if summary := reader.Summariser(ctx, node.View())(request); (summary.Text != "") != visible {
			t.Errorf("the reader of %s gets the summary %+v", workspace, summary)
		}
		if _, err := reader.ApprovalReasons(ctx, request); (err == nil) != visible {
			t.Errorf("the reader of %s asks for the approvals' reasons: %v", workspace, err)
		}
		if entry, err := reader.RequestEntry(ctx, request); (entry != nil) != visible {
			t.Errorf("the reader of %s gets the entry %v, and %v", workspace, entry, err)
		}
		var want []uint64
		if visible {
			want = []uint64{request.Sequence}
		}
		if got := access.Reads(); !slices.Equal(got, want) {
			t.Errorf("the reader of %s has the reads %v, want %v", workspace, got, want)
		}
	}
}

// allEnded is a node that calls every request ended.
type allEnded struct{ *guardedtest.Node }

func (n allEnded) Ended(_ context.Context, request uint64) (gates.Request, string, error) {
	r, _ := n.View().Gates().Request(request)
	return r, "was withdrawn", nil
}

func TestHiddenEndedRequestStaysHidden(t *testing.T) {
	node, request := shopRequest(t)
	ended, err := guardedtest.With("shop", gates.Reader).Reader(allEnded{node}).EndedRequest(t.Context(), request.Sequence)
	if err != nil || ended.Entry == nil {
		t.Errorf("the shop's reader gets %+v, %v; want the entry", ended, err)
	}
	ended, err = guardedtest.With("clinic", gates.Reader).Reader(allEnded{node}).EndedRequest(t.Context(), request.Sequence)
	if ended != nil || api.CodeOf(err) != api.NotFound {
		t.Errorf("the clinic's reader gets %+v, %v; want no request", ended, err)
	}
}

// oneCall is a node whose searches find one call, whatever the caller's rights.
type oneCall struct {
	*guardedtest.Node
	call chain.Record
}

func (n oneCall) Search(_ context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		if q.Payload == nil || q.Payload(&n.call) {
			yield(n.call, nil)
		}
	}
}

func TestHiddenCallStaysHidden(t *testing.T) {
	node := guardedtest.NewNode(t)
	event := &chain.Event{
		Workspace: "shop", Source: "agent", ID: "call/bob/pay", Kind: catalog.KindGovernanceCall,
		Subject: gates.CallSubject("tool.execute", "pay"), Payload: []byte(`{}`), ContentType: api.DefaultContentType,
	}
	sealed, err := chain.Seal(&chain.SealInput{
		ChainID: chain.ID{1}, Prev: node.View().Head(), Stamp: node.Now().UnixNano(),
		Event: event, Salt: [chain.SaltSize]byte{1}, Principal: "bob", SealingNode: "n1",
	})
	if err != nil {
		t.Fatal(err)
	}
	q := seek.Query{Payload: func(r *chain.Record) bool {
		t.Errorf("a callback got entry %d", r.Sequence)
		return true
	}}
	for workspace, want := range map[string][]uint64{"shop": {sealed.Sequence}, "clinic": nil} {
		access := guardedtest.With(workspace, gates.Auditor)
		var got []uint64
		for call, err := range access.Reader(oneCall{node, sealed.Record}).Calls(t.Context(), q) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, call.Header.Sequence)
		}
		if !slices.Equal(got, want) || !slices.Equal(access.Reads(), want) {
			t.Errorf("the auditor of %s gets the calls %v with the reads %v, want %v", workspace, got, access.Reads(), want)
		}
	}
}
