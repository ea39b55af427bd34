package node

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"net/netip"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/text/wording"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/transport"
)

// A node that has lost its directory can't tell that from a first start. If it formed a cluster, the ledger would begin
// again, and the founders' revoked tokens would work. So with an old cluster file, it waits for an operator to confirm
// that. The confirmation names a code that the process draws when it starts, so that no configuration can contain it.

// methodConfirmForming takes a Founding's code, and returns nothing. It uses connections of the join class.
const methodConfirmForming = "confirm_forming"

// Founding describes a process that is trying to form a cluster.
type Founding struct {
	// Code identifies the process. It is no secret: a confirmation also needs the cluster file.
	Code   string `json:"code"`
	Expect int    `json:"expect"`
	// Doubt is why the process waits for a confirmation, or "". Command gives that on the node's host.
	Doubt   string `json:"doubt,omitempty"`
	Command string `json:"command"`
	// Peers are the addresses where the process looks for other nodes.
	Peers []string `json:"peers,omitempty"`
}

// RestoreInstead is the advice for an operator whose nodes would form a cluster again.
const RestoreInstead = "if this cluster has run before, let the node find a member, or restore a backup (docs/repair/restore.md): " +
	"a new ledger would be empty, and the founders' revoked tokens would work again"

// Advice tells an operator what to do about a process that waits for a confirmation.
func (f *Founding) Advice() string {
	return RestoreInstead + ". To begin a new ledger, start all its nodes, and then run this once, on this node's host: `" + f.Command + "`"
}

// founding is this process's attempt to form a cluster. It is safe for concurrent use.
type founding struct {
	mu        sync.Mutex // guards the fields below
	current   *Founding  // nil before and after the attempt
	confirmed bool
}

func (f *founding) begin(attempt Founding) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.current = &attempt
}

func (f *founding) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.current = nil
}

// state returns a copy of the attempt, or nil.
func (f *founding) state() *Founding {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current == nil {
		return nil
	}
	return new(*f.current)
}

// setDoubt notes why the attempt waits for a confirmation, or that it doesn't.
func (f *founding) setDoubt(doubt string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current != nil && !f.confirmed {
		f.current.Doubt = doubt
	}
}

// confirm reports whether a code is that of the attempt, and lets the attempt continue if it is.
func (f *founding) confirm(code string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current == nil || f.current.Code != code {
		return false
	}
	f.confirmed = true
	f.current.Doubt = ""
	return true
}

func (f *founding) isConfirmed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.confirmed
}

// beginFounding draws this process's code.
func (n *network) beginFounding() {
	var random [4]byte
	rand.Read(random[:]) // never fails: crypto/rand ends the program instead
	code := hex.EncodeToString(random[:])
	command := []string{"exonode", "cluster", "form", code, "--cluster", n.cfg.Discovery.ClusterPath}
	if addr := localAddr(n.peerListener.Addr().String()); addr != LocalPeer {
		command = append(command, "--seeds", addr)
	}
	n.founding.begin(Founding{Code: code, Expect: n.expect(), Command: wording.Command(command)})
}

// LocalPeer is where a node with the default settings answers on its own host.
const LocalPeer = "127.0.0.1:7480"

// localAddr returns an address at which a listener answers on its own host.
func localAddr(listener string) string {
	bound, err := netip.ParseAddrPort(listener)
	if err != nil || !bound.Addr().IsUnspecified() {
		return listener
	}
	return netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), bound.Port()).String()
}

// formingDoubt implements membership.HandlerConfig.Doubt.
func (n *network) formingDoubt() string {
	if !n.cfg.Discovery.Confirm || n.founding.isConfirmed() {
		return ""
	}
	return n.cfg.Cluster.Doubt(time.Now())
}

// noteFormation implements membership.FormConfig.Waiting. A node that finds a member at once never asks for a confirmation.
func (n *network) noteFormation(d membership.FormationDecision) {
	n.joinTracker.forming(d.Reason)
	if d.Step != membership.StepConfirm {
		n.founding.setDoubt("")
		return
	}
	n.founding.setDoubt(n.formingDoubt())
	if what, hint := n.waitsFor(); hint != "" {
		n.log.Warn("this node has found no cluster to join, and is waiting "+what, "hint", hint)
	}
}

// confirmForming handles methodConfirmForming.
func (n *network) confirmForming(_ context.Context, from transport.Peer, code []byte) ([]byte, error) {
	if !n.founding.confirm(string(code)) {
		return nil, errors.New("this process is not forming a cluster with that code")
	}
	n.log.Info("an operator has confirmed a new ledger", "from", from.Addr)
	return nil, nil
}

// ConfirmForming lets the process at a peer address form a cluster. code is that of its About.Founding.
func ConfirmForming(ctx context.Context, cluster *ClusterFile, addr, code string) error {
	return visitSeed(cluster, nil, addr, func(t *transport.Transport, addr string) error {
		_, _, err := callAt(ctx, t, addr, methodConfirmForming, []byte(code))
		return err
	})
}
