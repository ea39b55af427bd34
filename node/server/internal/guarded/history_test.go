package guarded_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/standby"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guardedtest"
)

// brokenChain returns a node whose chain had three recoveries and a restore, with their claims and first entries.
func brokenChain(t *testing.T) (node *builtNode, claims []extract.BreakClaim, starts []uint64) {
	node = newBuiltNode(t)
	headTime := func() string { return entryjson.Time(node.builder.Head.Time) }
	checkpoint := func(epoch uint64) {
		node.act(catalog.KindChainCheckpoint, fmt.Sprintf(`{"note":"example.com/log/%d\n1\n"}`, epoch))
	}
	const config = `{"voters":[{"address":%q}],"nonvoters":[{"id":"n2.00","address":"learner"},{"id":"n3.%s","address":"standby"}]}`
	for _, b := range []struct {
		epoch    uint64
		survivor string
		kind     extract.BreakKind
	}{
		{1, "voter", extract.Recovery},
		{2, "standby", extract.Takeover},
		{3, "learner", extract.Recovery},
		{fsm.EpochsPerLedger, "standby", extract.Restore},
	} {
		node.act(catalog.KindClusterConfig, fmt.Sprintf(config, "voter", standby.Mark("0000000000000000")))
		claim := extract.BreakClaim{From: node.builder.Epoch, Epoch: b.epoch, Kind: b.kind, KeptTo: headTime()}
		starts = append(starts, node.beginEpoch(b.epoch))
		node.act(catalog.KindClusterConfig, fmt.Sprintf(`{"voters":[{"address":%q}]}`, b.survivor))
		checkpoint(claim.From) // it was on its way at the break
		node.builder.Ahead += int64(time.Hour)
		checkpoint(b.epoch)
		claim.Time = headTime()
		claims = append(claims, claim)
	}
	return node, claims, starts
}

func TestBreaksAreDescribed(t *testing.T) {
	node, want, starts := brokenChain(t)
	reader := guardedtest.With("shop").Reader(node)
	for count, size := range append(starts, node.builder.Head.Size) {
		if got, err := reader.Breaks(t.Context(), size); err != nil || !slices.Equal(got, want[:count]) {
			t.Errorf("size %d: got %+v, %v; want %+v", size, got, err, want[:count])
		}
	}
}

// TestOnlyLostBreaksAreLeftOut takes away each entry that describes the second break.
func TestOnlyLostBreaksAreLeftOut(t *testing.T) {
	node, all, starts := brokenChain(t)
	reader := guardedtest.With("shop").Reader(node)
	want := slices.Delete(all, 1, 2)
	for seq := starts[1] - 1; seq <= starts[1]+3; seq++ {
		node.failures = map[uint64]error{seq: nodeapi.Lost(&chain.LostError{Sequence: seq, Loss: chain.Loss{First: seq, Last: seq}})}
		if got, err := reader.Breaks(t.Context(), node.builder.Head.Size); err != nil || !slices.Equal(got, want) {
			t.Errorf("entry %d is lost: got %+v, %v; want %+v", seq, got, err, want)
		}
		node.failures[seq] = errors.New("the archive is down")
		if got, err := reader.Breaks(t.Context(), node.builder.Head.Size); err == nil {
			t.Errorf("entry %d can't be read: got %+v, want an error", seq, got)
		}
	}
}
