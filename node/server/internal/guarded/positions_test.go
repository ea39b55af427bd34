package guarded_test

import (
	"errors"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
)

func checkPosition(t *testing.T, node *builtNode, p guarded.Position) error {
	return guardedtest.With("shop").Reader(node).CheckPosition(t.Context(), "position", p)
}

// TestPositionsAcrossRecoveries has a chain with epoch 0 up to size 5, epoch 2 up to size 10, and epoch 3 up to size 15.
func TestPositionsAcrossRecoveries(t *testing.T) {
	node := newBuiltNode(t)
	node.grow(5)
	node.beginEpoch(2)
	node.grow(10)
	node.beginEpoch(3)
	node.grow(15)
	for name, test := range map[string]struct {
		position guarded.Position
		// want is nil if the chain continues the position.
		want *api.Error
	}{
		"the start, in any epoch":      {guarded.Position{Epoch: 9}, nil},
		"the end of an epoch":          {guarded.Position{Size: 10, Epoch: 2}, nil},
		"an entry that was replaced":   {guarded.Position{Size: 11, Epoch: 2}, &api.Error{Sequence: 10, HasSequence: true}},
		"two epochs ago":               {guarded.Position{Size: 12}, &api.Error{Sequence: 5, HasSequence: true}},
		"beyond the head":              {guarded.Position{Size: 20, Epoch: 3}, nil},
		"an epoch that was discarded":  {guarded.Position{Size: 3, Epoch: 1}, &api.Error{Reason: api.EpochLost}},
		"an epoch after the last":      {guarded.Position{Size: 3, Epoch: 4}, &api.Error{}},
		"bare, up to the first change": {guarded.Position{Size: 5, Bare: true}, nil},
		"bare, after it":               {guarded.Position{Size: 6, Bare: true}, &api.Error{}},
	} {
		err := checkPosition(t, node, test.position)
		if err == nil || test.want == nil {
			if err != nil || test.want != nil {
				t.Errorf("%s: got %v, want %+v", name, err, test.want)
			}
			continue
		}
		got := api.AsError(err)
		sameAdvice := got.HasSequence == test.want.HasSequence && got.Sequence == test.want.Sequence
		if got.Code != api.Precondition || got.Reason != test.want.Reason || !sameAdvice {
			t.Errorf("%s: got %#v, want %#v", name, got, test.want)
		}
	}
}

// TestLaggingNodeBlamesNoPosition checks that a node asks the leader before it says that the history has changed.
func TestLaggingNodeBlamesNoPosition(t *testing.T) {
	for name, test := range map[string]struct {
		position      guarded.Position
		epoch         uint64
		withoutLeader api.Code
	}{
		"a later epoch":   {guarded.Position{Size: 8, Epoch: 1}, 1, api.BehindSession},
		"a bare position": {guarded.Position{Size: 8, Bare: true}, 0, ""},
	} {
		node := newBuiltNode(t)
		node.await = func() error { return &api.Error{Code: api.NoLeader} }
		if err := checkPosition(t, node, test.position); api.CodeOf(err) != test.withoutLeader {
			t.Errorf("%s, without a leader: got %v, want %q", name, err, test.withoutLeader)
		}
		node.await = func() error { return nil }
		if err := checkPosition(t, node, test.position); api.CodeOf(err) != api.Precondition {
			t.Errorf("%s, which the leader lacks too: got %v, want %s", name, err, api.Precondition)
		}
		node.await = func() error {
			if test.epoch != 0 {
				node.beginEpoch(test.epoch)
			}
			node.grow(test.position.Size)
			return nil
		}
		if err := checkPosition(t, node, test.position); err != nil {
			t.Errorf("%s, which the leader has: %v", name, err)
		}
	}
}

// TestBareLimitNeedsItsEntries has a chain that was recovered before positions had epochs.
func TestBareLimitNeedsItsEntries(t *testing.T) {
	node := newBuiltNode(t)
	recovery := node.beginEpoch(1)
	node.grow(5)
	raise := node.act(catalog.KindClusterRules, `{}`)
	reader := guardedtest.With("shop").Reader(node)
	if limit, err := reader.BareLimit(t.Context()); err != nil || limit != raise {
		t.Errorf("got %d, %v; want %d", limit, err, raise)
	}
	down := errors.New("the archive is down")
	for _, seq := range []uint64{recovery, raise} {
		node.failures = map[uint64]error{seq: down}
		if err := checkPosition(t, node, guarded.Position{Size: raise, Bare: true}); !errors.Is(err, down) {
			t.Errorf("without entry %d: got %v, want %v", seq, err, down)
		}
	}
}
