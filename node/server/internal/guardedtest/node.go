// Package guardedtest gives the tests of the server's parts a guarded reader without a server. The ledger, the state machine
// and the rights are real. Only tests may import it.
package guardedtest

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"iter"
	"log/slog"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/nodeapi"
)

// Node is a guarded.Node whose chain is in memory. Its policy requires approval for the kind Protected. Call Append and Act
// from one goroutine.
type Node struct {
	t       *testing.T
	store   *ledger.Store
	machine *fsm.FSM
	index   uint64 // of Raft's log
}

// Protected is the kind whose events become requests.
const Protected = "agent.kill"

// now is the time of all entries but the first.
var now = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// NewNode returns a node with a new chain. The end of the test closes it.
func NewNode(t *testing.T) *Node {
	t.Helper()
	n := &Node{t: t}
	var err error
	n.store, err = ledger.Create("ledger", ledger.Options{FS: vfs.NewMem()})
	n.check(err)
	t.Cleanup(func() { n.check(n.store.Close()) })
	id := chain.ID{1}
	n.machine, err = fsm.New(fsm.Config{
		Store: n.store, Staging: n.store, ChainID: id, NodeID: "n1", Fatal: n.check, Logger: slog.New(slog.DiscardHandler),
	})
	n.check(err)

	policy, err := gates.BuiltIn(gates.Development)
	n.check(err)
	policy.Overrides = []gates.Override{{Kind: Protected, AtLeast: chain.Escalate}}
	genesis := fsm.Genesis{
		Format: fsm.GenesisFormat, ChainID: id, ClusterName: "test", Created: now, Environment: string(gates.Development), Policy: policy.Encode(),
	}
	document, err := genesis.Encode()
	n.check(err)
	n.apply(raft.LogConfiguration, raft.EncodeConfiguration(raft.Configuration{Servers: []raft.Server{{ID: "n1.i1", Address: "n1"}}}))
	n.command(fsm.Command{Genesis: &fsm.GenesisCommand{Document: document, Node: "n1", Stamp: 1, LogKey: [32]byte{2}}})
	return n
}

func (n *Node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *Node) apply(typ raft.LogType, data []byte) {
	n.index++
	n.machine.ApplyBatch([]*raft.Log{{Index: n.index, Term: 1, Type: typ, Data: data}})
}

func (n *Node) command(c fsm.Command) {
	data, err := c.AppendBinary(nil)
	n.check(err)
	n.apply(raft.LogCommand, data)
}

// Append commits an event with a JSON payload, and returns the sequence of its entry or request.
func (n *Node) Append(workspace, kind, payload string) uint64 {
	n.t.Helper()
	p := fsm.Proposal{Principal: "local", Event: chain.Event{
		Workspace: workspace, Source: "test", ID: fmt.Sprint(n.index), Kind: kind,
		Payload: []byte(payload), ContentType: "application/json", Salt: &[chain.SaltSize]byte{1},
	}}
	p.SetDefaults()
	before := n.View()
	p.Verdict = before.Evaluate(&p, now.UnixNano())
	n.command(fsm.Command{Batch: &fsm.Batch{Stamp: now.UnixNano(), Node: "n1", Revision: before.Revision(), Events: []fsm.Proposal{p}}})
	if n.View().Head().Size == before.Head().Size {
		n.t.Fatalf("the state machine refused %s %s", kind, payload)
	}
	seq := before.Head().Size
	if _, pending := n.View().Gates().Request(seq); kind == Protected && !pending {
		n.t.Fatalf("entry %d is not a request", seq)
	}
	return seq
}

// Act commits an entry of workspace system, with a payload of package catalog.
func (n *Node) Act(payload any) uint64 {
	n.t.Helper()
	text, err := json.Marshal(payload)
	n.check(err)
	return n.Append(catalog.SystemWorkspace, catalog.KindOf(payload), string(text))
}

// Ledger returns the ledger's own reader.
func (n *Node) Ledger(ctx context.Context) ledger.Reader {
	return n.store.Reader(ctx, ledger.ReachPeers)
}

// View implements guarded.Node.
func (n *Node) View() *fsm.View { return n.machine.View() }

// Now implements guarded.Node.
func (*Node) Now() time.Time { return now }

// Await implements guarded.Node. The node is never behind.
func (n *Node) Await(context.Context, nodeapi.Consistency) (uint64, error) {
	return n.View().Head().Size, nil
}

// Head implements guarded.Node.
func (n *Node) Head(context.Context) (nodeapi.Head, error) {
	return nodeapi.Head{Head: n.View().Head(), Chain: chain.ID{1}}, nil
}

// Record implements guarded.Node.
func (n *Node) Record(ctx context.Context, seq uint64) (chain.Record, error) {
	return n.Ledger(ctx).Record(seq)
}

// Lookup implements guarded.Node.
func (n *Node) Lookup(ctx context.Context, key chain.Key) (nodeapi.Lookup, error) {
	slot, found, err := n.Ledger(ctx).Find(key)
	if err == nil && !found {
		err = &api.Error{Code: api.NotFound, Message: "no event has this id"}
	}
	return nodeapi.Lookup{State: slot.State.String(), Sequence: slot.Sequence}, err
}

// Scan implements guarded.Node.
func (n *Node) Scan(ctx context.Context, f chain.Filter, from, to uint64, reverse bool) iter.Seq2[chain.Record, error] {
	return n.Search(ctx, seek.Query{Filter: f, From: from, To: to, Reverse: reverse})
}

// Search implements nodeapi.Searcher. It ignores the limit of a scan, so that a slow machine changes no result.
func (n *Node) Search(ctx context.Context, q seek.Query) iter.Seq2[chain.Record, error] {
	ctx = context.WithoutCancel(ctx)
	return n.Ledger(ctx).Search(ctx, q)
}

// Topic implements nodeapi.Searcher.
func (n *Node) Topic(ctx context.Context, seq uint64) (seek.Topic, error) {
	return n.Ledger(ctx).Topic(seq)
}

// Outlines implements nodeapi.Outliner.
func (n *Node) Outlines(ctx context.Context, from, to uint64, visit func(*seek.Outline)) error {
	return n.Ledger(ctx).Outlines(from, to, visit)
}

// CountEvents implements nodeapi.EventCounter.
func (n *Node) CountEvents(ctx context.Context, f chain.Filter, to uint64) (count, rest uint64, _ error) {
	return n.Ledger(ctx).CountEvents(f, to)
}

// Prefetch implements nodeapi.Prefetcher. No entry is archived.
func (*Node) Prefetch(context.Context, []uint64) ([]chain.Header, error) { return nil, nil }

// LostBy implements guarded.Node. No entry is lost.
func (*Node) LostBy(*chain.Record) uint64 { return 0 }

// RedactedBy implements nodeapi.Redactions. No entry is redacted.
func (*Node) RedactedBy(uint64) (uint64, error) { return 0, nil }

// KeySteps implements nodeapi.KeySteps. The keys never change.
func (*Node) KeySteps(context.Context) ([]*checkpoint.Step, error) { return nil, nil }

// BlockedErasures implements guarded.Node. There are no erasures.
func (*Node) BlockedErasures(context.Context, func(*chain.Entry) bool) ([]nodeapi.BlockedErasure, error) {
	return nil, nil
}

// Ended implements guarded.Node. No request ever ends.
func (*Node) Ended(_ context.Context, request uint64) (gates.Request, string, error) {
	return gates.Request{}, "", nodeapi.NoRequest(request)
}

// FinalCheckpoint implements guarded.Node. It covers the whole chain, and has only the log's signature.
func (n *Node) FinalCheckpoint(ctx context.Context, _ uint64, _ bool) (nodeapi.Checkpoint, error) {
	size := n.View().Head().Size
	root, err := n.Ledger(ctx).RootAt(size)
	n.check(err)
	signed := checkpoint.Checkpoint{Origin: "example.com/log", Size: size, Root: root}
	signer, err := checkpoint.NewLogSigner(signed.Origin, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	n.check(err)
	signature, err := signer.Sign(&signed, 0)
	n.check(err)
	note := signed.Text() + "\n" + signature.Line()
	return nodeapi.Checkpoint{Note: []byte(note), Size: size, Root: root}, nil
}

// LaterHeld implements guarded.Node. No hold has a selector.
func (*Node) LaterHeld(_ context.Context, state gates.State, size uint64) (nodeapi.LaterHeld, error) {
	return nodeapi.LaterHeld{State: state, Through: size}, nil
}

// HoldingLater implements guarded.Node.
func (*Node) HoldingLater(context.Context, *chain.Entry) ([]string, error) { return nil, nil }

// HoldGaps implements guarded.Node.
func (*Node) HoldGaps(context.Context) (map[string]nodeapi.HoldGap, error) { return nil, nil }
