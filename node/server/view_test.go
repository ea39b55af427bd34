package server_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// folding is a node in memory with the view of a real state machine, in which agent.kill requires approval.
type folding struct {
	*servertest.Node
	t       *testing.T
	machine *fsm.FSM
	index   uint64
}

// startFolding is like start. The view's chain is apart from the node's.
func startFolding(t *testing.T, access server.Access) (*rig, *folding) {
	t.Helper()
	policy, err := gates.BuiltIn(gates.Development)
	if err != nil {
		t.Fatal(err)
	}
	policy.Overrides = []gates.Override{{Kind: "agent.kill", AtLeast: chain.Escalate}}
	g := fsm.Genesis{Format: fsm.GenesisFormat, ChainID: chain.ID{1}, ClusterName: "test", Created: time.Unix(1, 0).UTC(), Environment: "development", Policy: policy.Encode()}
	document, err := g.Encode()
	if err != nil {
		t.Fatal(err)
	}
	f, store := &folding{t: t, index: 1}, ledgertest.NewMemory()
	f.machine, err = fsm.New(fsm.Config{Store: store, Staging: store, ChainID: g.ChainID, NodeID: "n1", Fatal: func(err error) { t.Error(err) }, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	servers := raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "n1.i1", Address: "n1"}}})
	f.machine.ApplyBatch([]*raft.Log{{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: servers}})
	f.apply(&fsm.Command{Genesis: &fsm.GenesisCommand{Document: document, Node: "n1", Stamp: 1e9, LogKey: [32]byte{2}}})
	return start(t, func(c *server.Config) {
		f.Node = c.Node.(*servertest.Node)
		c.Node, c.Access = f, access
	}), f
}

func (f *folding) apply(c *fsm.Command) {
	b, err := c.AppendBinary(nil)
	if err != nil {
		f.t.Error(err)
	}
	f.index++
	f.machine.ApplyBatch([]*raft.Log{{Index: f.index, Term: 1, Type: raft.LogCommand, Data: b}})
}

// fold commits an event to the view's chain, and returns the sequence of the newest entry.
func (f *folding) fold(workspace string, payload any) (uint64, error) {
	b, err := json.Marshal(payload)
	p := fsm.Proposal{Principal: "local", Event: chain.Event{
		Workspace: workspace, Source: "test", ID: fmt.Sprint(f.index), Kind: catalog.KindOf(payload), Payload: b,
		ContentType: "application/json", Salt: &[chain.SaltSize]byte{1},
	}}
	p.SetDefaults()
	p.Verdict = f.View().Evaluate(&p, 2e9)
	f.apply(&fsm.Command{Batch: &fsm.Batch{Stamp: 2e9, Node: "n1", Revision: f.View().Revision(), Events: []fsm.Proposal{p}}})
	return f.View().Head().Size - 1, err
}

func (f *folding) View() *fsm.View { return f.machine.View() }

func (f *folding) AddHold(_ context.Context, _ nodeapi.Caller, h catalog.ChainHold) (uint64, error) {
	return f.fold(catalog.SystemWorkspace, h)
}

func (f *folding) ReleaseHold(_ context.Context, _ nodeapi.Caller, id, reason string) (uint64, error) {
	return f.fold(catalog.SystemWorkspace, catalog.ChainRelease{HoldID: id, Reason: reason})
}

func (*folding) Ended(_ context.Context, request uint64) (gates.Request, string, error) {
	return gates.Request{}, "", nodeapi.NoRequest(request)
}
