package guarded_test

import (
	"cmp"
	"context"
	"iter"
	"reflect"
	"slices"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
)

// shopAndClinic returns a node with one event in each of these workspaces.
func shopAndClinic(t *testing.T) (node *guardedtest.Node, shop, clinic uint64) {
	node = guardedtest.NewNode(t)
	shop = node.Append("shop", "order.placed", `{"customer":"ann"}`)
	clinic = node.Append("clinic", "visit.ended", `{"patient":"ann"}`)
	return node, shop, clinic
}

func sequencesOf(records iter.Seq2[chain.Record, error]) (list []uint64, _ error) {
	for r, err := range records {
		if err != nil {
			return list, err
		}
		list = append(list, r.Sequence)
	}
	return list, nil
}

// TestHiddenEntryStaysHidden tries the methods that give any entry, and checks that each read is reported once.
// governance_test.go tries those for requests and calls. givesEntries in test/arch lists them all.
func TestHiddenEntryStaysHidden(t *testing.T) {
	node, shop, clinic := shopAndClinic(t)
	ctx := t.Context()
	keep := func(*chain.Record) (bool, error) { return false, nil }
	for name, gets := range map[string]func(r *guarded.Reader, seq uint64) bool{
		"Record": func(r *guarded.Reader, seq uint64) bool {
			record, _ := r.Record(ctx, seq)
			return record.Header != nil
		},
		"RecordUnless": func(r *guarded.Reader, seq uint64) bool {
			record, _ := r.RecordUnless(ctx, seq, keep)
			return record != nil
		},
		"Scan": func(r *guarded.Reader, seq uint64) bool {
			list, _ := sequencesOf(r.Scan(ctx, chain.Filter{}, seq, seq+1, false))
			return list != nil
		},
		"Search": func(r *guarded.Reader, seq uint64) bool {
			list, _ := sequencesOf(r.Search(ctx, seek.Query{From: seq, To: seq + 1}))
			return list != nil
		},
	} {
		access := guardedtest.With("shop", gates.Reader)
		reader := access.Reader(node)
		if !gets(reader, shop) {
			t.Errorf("%s hides the shop's entry from its reader", name)
		}
		if gets(reader, clinic) {
			t.Errorf("%s shows the clinic's entry to the shop's reader", name)
		}
		if got := access.Reads(); !slices.Equal(got, []uint64{shop}) {
			t.Errorf("%s reports the reads %v, want only %d", name, got, shop)
		}
	}
	if record, err := guardedtest.With("shop", gates.Reader).Reader(node).PublicRoot(ctx, clinic); err == nil || record.Header != nil {
		t.Errorf("PublicRoot shows the clinic's entry, with the error %v", err)
	}
}

// unindexed is a node whose searches ignore the caller's rights, so that only the reader's own check omits entries.
type unindexed struct{ guarded.Node }

func (n unindexed) Search(ctx context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	return n.Scan(ctx, q.Filter, q.From, q.To, q.Reverse)
}

func TestScanWithoutIndexHidesEntries(t *testing.T) {
	node, shop, clinic := shopAndClinic(t)
	reader := guardedtest.With("shop", gates.Reader).Reader(unindexed{node})
	got, err := sequencesOf(reader.Scan(t.Context(), chain.Filter{}, 0, clinic+1, false))
	if err != nil || !slices.Equal(got, []uint64{shop}) {
		t.Errorf("got %v, %v; want only %d", got, err, shop)
	}
}

func TestCallbacksGetNoHiddenEntry(t *testing.T) {
	node, shop, clinic := shopAndClinic(t)
	reader := guardedtest.With("shop", gates.Reader).Reader(node)
	check := func(r *chain.Record) bool {
		if r.Sequence != shop {
			t.Errorf("a callback got entry %d", r.Sequence)
		}
		return true
	}
	got, err := sequencesOf(reader.Search(t.Context(), seek.Query{To: clinic + 1, Payload: check, Want: seek.All}))
	if err != nil || !slices.Equal(got, []uint64{shop}) {
		t.Errorf("got %v, %v; want only %d", got, err, shop)
	}
	if _, err := reader.RecordUnless(t.Context(), clinic, func(r *chain.Record) (bool, error) { return check(r), nil }); err != nil {
		t.Error(err)
	}
}

func TestHoldTargetsNameNoHiddenEntry(t *testing.T) {
	node, shop, clinic := shopAndClinic(t)
	access := guardedtest.With("shop", gates.Reader)
	var named []uint64
	for target, err := range access.Reader(node).HoldTargets(t.Context(), chain.Filter{}, clinic+1, true) {
		if err := cmp.Or(err, target.Err); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(target, guarded.HoldTarget{Sequence: target.Sequence}) {
			named = append(named, target.Sequence)
		}
	}
	if !slices.Equal(named, []uint64{shop}) || access.Reads() != nil {
		t.Errorf("named %v and reported the reads %v; want only %d, and no read", named, access.Reads(), shop)
	}
}

func TestRequestIsForReadersOfItsEvent(t *testing.T) {
	node := guardedtest.NewNode(t)
	request := node.Append("shop", guardedtest.Protected, `{"amount":5}`)
	for workspace, want := range map[string]bool{"shop": true, "clinic": false} {
		reader := guardedtest.With(workspace, gates.Reader).Reader(node)
		_, recordErr := reader.Record(t.Context(), request)
		_, _, waitingErr := reader.Waiting(t.Context(), request, nil)
		if (recordErr == nil) != want || (waitingErr == nil) != want {
			t.Errorf("the reader of %s gets the errors %v and %v", workspace, recordErr, waitingErr)
		}
	}
}
