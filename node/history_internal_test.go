package node

import (
	"reflect"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/forward"
	"github.com/exonode/exonode/node/forward/webhook"
	"github.com/exonode/exonode/node/ledger"
)

// TestJoiningNodeNamesNoHistory has the state of a node that was restored with --join: its entries end in the backup's epoch.
func TestJoiningNodeNamesNoHistory(t *testing.T) {
	applied := api.History{Chain: chain.ID{1}, Epoch: 10}
	members := fsm.Configuration{Servers: []fsm.Server{{ID: "old.1"}}}
	if h := historyOf("new", members, applied); h != (api.History{}) {
		t.Errorf("the new node names %v", h)
	}
	if h := historyOf("old", members, applied); h != applied {
		t.Errorf("the member names %v", h)
	}
}

func TestRehearsalIsIsolated(t *testing.T) {
	c := Config{
		Rehearsal: true,
		Receivers: Receivers{Webhook: new(webhook.Endpoint), Forward: []*forward.Destination{{}}, ForwardFile: new(forward.File)},
		Checkpoints: Checkpoints{
			Interval: time.Hour, Witnesses: new(checkpoint.Policy), RenewWitnesses: func() *checkpoint.Policy { return nil },
		},
		Storage: Storage{Tiers: Tiers{SegmentAge: time.Hour, Archive: "s3://real/archive", Window: ledger.Window{Bytes: 1}, Lock: time.Hour}},
	}
	c.setDefaults()
	got := []any{c.Receivers, c.Checkpoints, c.Storage.Tiers}
	want := []any{Receivers{}, Checkpoints{Interval: time.Hour}, Tiers{SegmentAge: time.Hour}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
