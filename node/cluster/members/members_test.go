//level:full

package members

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/test/kit/leaderlog"
)

// fixedRaft implements Raft.
type fixedRaft struct {
	conf   raft.Configuration
	leader string
}

func (r *fixedRaft) Configuration() raft.Configuration { return r.conf }
func (r *fixedRaft) LeaderID() string                  { return r.leader }

// says commits an event of a node in workspace system.
func says(t *testing.T, l *leaderlog.Log, kind, payload string) {
	t.Helper()
	n := len(l.Logs)
	l.Command(t, fsm.Command{Batch: &fsm.Batch{Stamp: int64(n), Node: "n2", Revision: 1, Events: []fsm.Proposal{{
		Event: chain.Event{
			Workspace: "system", Source: "exonode:node", ID: kind + payload, Kind: kind, SchemaVersion: 1,
			Payload: []byte(payload), ContentType: "application/json", Salt: &[chain.SaltSize]byte{byte(n)},
		},
		Principal: "node:n2",
	}}}})
}

// TestMembers checks how a Set combines raft's configuration, pins, the chain and announced
// addresses.
func TestMembers(t *testing.T) {
	t.Parallel()
	leader := leaderlog.New(t) // configures n1.a and n2.b
	says(t, leader, catalog.KindClusterPeerAdd, `{"node_id":"n4","server_id":"n4.d","name":"four","peer_addr":"ten:4"}`)
	says(t, leader, catalog.KindClusterPeerRemove, `{"node_id":"n3","name":"three"}`)
	says(t, leader, catalog.KindClusterPeerRemove, `{"node_id":"n2","name":"two"}`) // committed, not yet carried out
	r := new(fixedRaft)
	machine := leaderlog.NewFSM(t, ledgertest.NewMemory(), wait.NewGrowth(0))
	m := New("n1", r, machine.View)

	if _, ok := m.Member("n2"); ok || m.Leader() != "" || m.Voter("n2") || len(m.Others()) != 0 {
		t.Error("a node that knows nothing knows somebody")
	}
	if _, ok := m.Resolve("n2"); ok {
		t.Error("an unknown node has an address")
	}
	m.Pin("n2.old", "one:2")
	m.Pin("n3.c", "one:3")
	m.Announced("n1", "myself:1")
	m.Announced("", "nobody:1")
	m.Announced("n3", "")
	if id, ok := m.Member("n2"); !ok || id != "n2.old" {
		t.Errorf("a pinned node: %s, %v", id, ok)
	}
	if addr, ok := m.Resolve("n3"); !ok || addr != "one:3" {
		t.Errorf("a pinned node is at %q, %v", addr, ok)
	}
	if _, ok := m.Resolve("n1"); ok {
		t.Error("the node looks for itself")
	}
	if got := m.Others(); !slices.Equal(got, []string{"n2", "n3"}) {
		t.Errorf("others are %v", got)
	}

	*r = fixedRaft{leader.Conf, "n2"}
	if id, ok := m.Member("n2"); !ok || id != "n2.b" {
		t.Errorf("a configured node is known by %s, %v, the pin's incarnation must not win", id, ok)
	}
	if !m.Voter("n2") || m.Leader() != "n2" {
		t.Errorf("n2 is a voter: %v, the leader is %q", m.Voter("n2"), m.Leader())
	}
	leader.Apply(machine, uint64(len(leader.Logs)))
	if m.Removed("n2") || !m.Removed("n3") {
		t.Errorf("removed: n2 %v, n3 %v, want the one that is not configured any more", m.Removed("n2"), m.Removed("n3"))
	}
	if _, ok := m.Member("n3"); ok {
		t.Error("a pin outlives the removal")
	}
	if got := m.Others(); !slices.Equal(got, []string{"n2"}) {
		t.Errorf("others are %v", got)
	}
	// An announced address takes precedence over the chain's.
	if addr, ok := m.Resolve("n4"); !ok || addr != "ten:4" {
		t.Errorf("n4 is at %q, %v, the chain says ten:4", addr, ok)
	}
	m.Moved("n4", "forged:4")
	if addr, _ := m.Resolve("n4"); addr != "ten:4" {
		t.Errorf("n4, which is no member, moved itself to %q", addr)
	}
	m.Moved("n2", "new:2")
	if addr, _ := m.Resolve("n2"); addr != "new:2" {
		t.Errorf("n2 is at %q after it said that it is at new:2", addr)
	}
	m.Announced("n4", "new:4")
	if addr, _ := m.Resolve("n4"); addr != "new:4" {
		t.Errorf("n4 is at %q, the news are new:4", addr)
	}
	if s, ok := m.Server("n2"); !ok || s.Suffrage != raft.Voter || s.Address != "n2" {
		t.Errorf("n2 is %+v, %v", s, ok)
	}
}

// TestAddresses checks that nodes are found where they answer. Several nodes may announce the
// same address, such as their router's.
func TestAddresses(t *testing.T) {
	r := new(fixedRaft)
	machine := leaderlog.NewFSM(t, ledgertest.NewMemory(), wait.NewGrowth(0))
	m := New("n1", r, machine.View)
	at := func(want string) {
		t.Helper()
		if got, _ := m.Resolve("n2"); got != want {
			t.Errorf("n2 is at %s, want %s", got, want)
		}
	}
	m.Reached("n2", "ten:2")
	m.Announced("n2", "router:1")
	at("router:1") // it may have moved
	m.Missed("n2", "router:1")
	at("ten:2")
	m.Announced("n2", "router:1") // announced again
	at("ten:2")
	m.Missed("n2", "router:1") // from an old attempt
	at("ten:2")
	m.Announced("n2", "ten:3")
	at("ten:3")
	for i := range 2 * maxAddrs {
		m.Announced("n2", "new:"+string(rune('0'+i)))
	}
	if got := m.addrs["n2"]; len(got) != maxAddrs {
		t.Errorf("%d addresses are kept", len(got))
	}
}
