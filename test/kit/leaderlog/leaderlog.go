// Package leaderlog makes the Raft log of a short chain, and a place to apply it. Tests of a node's parts use it instead
// of a node. Only tests may import it.
package leaderlog

import (
	"bytes"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger/ledgertest"
)

// ChainID is the ID of the log's chain.
var ChainID = chain.ID{0xc0, 0xff}

// NewFSM returns the state machine of node n1. applied follows its Raft index.
func NewFSM(t *testing.T, store *ledgertest.Memory, applied *wait.Growth) *fsm.FSM {
	t.Helper()
	f, err := fsm.New(fsm.Config{
		Store: store, Staging: store, ChainID: ChainID, NodeID: "n1",
		Applied: func(v *fsm.View) { applied.Set(v.Meta().Applied) },
		Fatal:   func(err error) { t.Errorf("fatal: %v", err) }, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// Log is what the test's leader has: a configuration, genesis, and a
// command for each index up to 4; 5 is a barrier.
type Log struct {
	Logs []*raft.Log // from index 1
	Conf raft.Configuration
}

// New returns the log of node n2, which leads n1 in term 2.
func New(t *testing.T) *Log {
	t.Helper()
	return Of(t, 0, raft.Server{ID: "n1.a", Address: "n1"}, raft.Server{ID: "n2.b", Address: "n2"})
}

// Of is like New, with other servers. The chain begins with a rules version, unless that is 0.
func Of(t *testing.T, rules uint64, servers ...raft.Server) *Log {
	t.Helper()
	l := &Log{Conf: raft.Configuration{Servers: servers}}
	policy, err := gates.BuiltIn(gates.Development)
	if err != nil {
		t.Fatal(err)
	}
	document, err := (&fsm.Genesis{
		Format: fsm.GenesisFormat, ChainID: ChainID, ClusterName: "test", Created: time.Unix(1, 0),
		Environment: string(gates.Development), Policy: policy.Encode(),
	}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	l.Add(raft.LogConfiguration, raft.EncodeConfiguration(l.Conf))
	l.Command(t, fsm.Command{Genesis: &fsm.GenesisCommand{Rules: rules, Stamp: 1, Node: "n2", Document: document, LogKey: [32]byte{2}}})
	for range 2 {
		l.Event(t)
	}
	l.Add(raft.LogBarrier, nil)
	return l
}

// Add appends an entry.
func (l *Log) Add(typ raft.LogType, data []byte) {
	l.Logs = append(l.Logs, &raft.Log{Index: uint64(len(l.Logs)) + 1, Term: 2, Type: typ, Data: data})
}

// Command appends a command.
func (l *Log) Command(t *testing.T, c fsm.Command) {
	t.Helper()
	b, err := c.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	l.Add(raft.LogCommand, b)
}

// Event appends a command with one event.
func (l *Log) Event(t *testing.T) {
	t.Helper()
	n := len(l.Logs)
	l.Command(t, fsm.Command{Batch: &fsm.Batch{Stamp: int64(n), Node: "n2", Revision: 1, Events: []fsm.Proposal{{
		Event: chain.Event{
			Workspace: "default", Source: "test", ID: fmt.Sprint(n), Kind: "hnsw.insert", SchemaVersion: 1,
			Payload: []byte(`{"id":"x"}`), ContentType: "application/json", Salt: &[chain.SaltSize]byte{byte(n)},
		},
		Principal: "local",
	}}}})
}

// Entries returns those with the indexes [from, to].
func (l *Log) Entries(from, to uint64) []*raft.Log { return l.Logs[from-1 : to] }

// Apply gives a new state machine the entries up to an index.
func (l *Log) Apply(f *fsm.FSM, index uint64) {
	for _, e := range l.Entries(1, index) {
		if e.Type != raft.LogBarrier {
			f.ApplyBatch([]*raft.Log{e})
		}
	}
}

// Manifest returns the leader's snapshot at an index.
func (l *Log) Manifest(t *testing.T, index uint64) []byte {
	t.Helper()
	f := NewFSM(t, ledgertest.NewMemory(), wait.NewGrowth(0))
	l.Apply(f, index)
	s, err := f.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	sink := new(memorySink)
	if err := s.Persist(sink); err != nil {
		t.Fatal(err)
	}
	return sink.Bytes()
}

// memorySink is a raft.SnapshotSink.
type memorySink struct{ bytes.Buffer }

func (*memorySink) ID() string { return "" }

func (*memorySink) Cancel() error { return nil }

func (*memorySink) Close() error { return nil }
