package node

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/discovery"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/pipeline"
)

// These methods record events about the node itself, one method per event.

func (n *Node) witnessInit() error {
	return n.witness.write(catalog.KindBootInit, "init", "", catalog.BootInit{
		NodeID: n.identity.NodeID(), Version: n.cfg.Version, Build: n.cfg.Build, GoVersion: runtime.Version(),
	})
}

// witnessConfig records a hash of the configuration.
func (n *Node) witnessConfig() error {
	hash, err := n.cfg.hash()
	if err != nil {
		return fmt.Errorf("hash the configuration: %w", err)
	}
	return n.witness.write(catalog.KindBootConfig, "config", "", catalog.BootConfig{
		NodeID: n.identity.NodeID(), ConfigHash: hash, Sources: n.cfg.Sources,
	})
}

// hash returns a hash of every setting that affects how the node behaves, without secrets.
func (c *Config) hash() (string, error) {
	b, err := json.Marshal(struct {
		Genesis     string
		Listen      Listen
		Discovery   Discovery
		API         API
		TLS         bool
		Storage     Storage
		Timing      Timing
		Limits      pipeline.Limits
		Checkpoints Checkpoints
		Chaos       bool
	}{c.Cluster.Hash.String(), c.Listen, c.Discovery, c.API, c.API.TLS != nil, c.Storage, c.Timing, c.Limits, c.Checkpoints, c.Chaos})
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:]), nil
}

func (n *Node) witnessServices() error {
	return n.witness.write(catalog.KindBootServices, "services", "", catalog.BootServices{
		NodeID: n.identity.NodeID(), Services: []string{"outbox", "raft-" + string(n.stores.Backend), "ledger", "fsm"},
	})
}

func (n *Node) witnessNetwork() error {
	var ways []string
	if len(n.cfg.Discovery.Seeds) > 0 {
		ways = append(ways, "seeds")
	}
	if n.cfg.Discovery.MDNS {
		ways = append(ways, "mdns")
	}
	self := n.handler.Self()
	return n.witness.write(catalog.KindBootNetwork, "network/"+self.GossipAddr+"/"+acts.CallID(), "", catalog.BootNetwork{
		NodeID: n.identity.NodeID(), PeerAddr: self.PeerAddr, APIAddr: n.APIAddr(),
		GossipAddr: n.gossip.Addr().String(), Discovery: strings.Join(ways, ","),
	})
}

func (n *Node) witnessBootstrap(ms []membership.Member) error {
	var servers catalog.List[catalog.Object]
	for _, m := range ms {
		b, err := json.Marshal(map[string]string{"id": m.ServerID, "address": m.NodeID})
		if err != nil {
			return fmt.Errorf("record the bootstrap: %w", err)
		}
		servers = append(servers, catalog.Object(b))
	}
	return n.witness.write(catalog.KindClusterBootstrap, "bootstrap", "", catalog.ClusterBootstrap{
		Servers: servers, Expect: int64(n.cfg.Discovery.Expect),
	})
}

func (n *Node) witnessReady() error {
	head := n.head()
	return n.witness.write(catalog.KindBootReady, "ready", "", catalog.BootReady{
		NodeID: n.identity.NodeID(), ElapsedMS: time.Since(n.started).Milliseconds(),
		HeadSeq: int64(head.Size) - 1, HeadHash: head.Hash.String(),
	})
}

func (n *Node) witnessShutdown(reason string) error {
	head := n.head()
	return n.witness.write(catalog.KindBootShutdown, "shutdown", "", catalog.BootShutdown{
		NodeID: n.identity.NodeID(), Reason: reason, HeadSeq: int64(head.Size) - 1, HeadHash: head.Hash.String(),
	})
}

// discovered records addresses that discovery found or lost, except this node's own.
func (n *Node) discovered(e discovery.Event) {
	if e.Addr == n.handler.Self().PeerAddr {
		return
	}
	kind, payload := catalog.KindDiscoveryFound, any(catalog.DiscoveryFound{NodeID: e.NodeID, Address: e.Addr, Method: string(e.Method)})
	if e.Lost {
		kind, payload = catalog.KindDiscoveryLost, catalog.DiscoveryLost{NodeID: e.NodeID, Address: e.Addr, Method: string(e.Method)}
	}
	cause := fmt.Sprintf("%s/%s/%s/%d", kind, e.Method, e.Addr, time.Now().UnixNano())
	if err := n.witness.write(kind, cause, e.NodeID, payload); err != nil {
		n.log.Error("failed to record a discovery event", "error", err)
	}
}

// gossiped handles gossip events. It updates the addresses of nodes, and records when nodes
// come and go.
func (n *Node) gossiped(e membership.GossipEvent) {
	if e.NodeID == n.identity.NodeID() {
		return
	}
	if e.State == membership.GossipAlive { // a node that is not alive may have moved
		n.members.locate(e.NodeID, e.Meta.PeerAddr)
	}
	if e.State == e.Before {
		return
	}
	var kind string
	var payload any
	switch {
	case e.State == membership.GossipAlive:
		kind, payload = catalog.KindMeshConnect, catalog.MeshConnect{NodeID: e.NodeID, Address: e.Addr, Protocol: "gossip"}
	default:
		kind, payload = catalog.KindMeshDisconnect, catalog.MeshDisconnect{NodeID: e.NodeID, Address: e.Addr, Reason: string(e.State)}
	}
	cause := fmt.Sprintf("%s/%s/%d", kind, e.NodeID, e.Since.UnixNano())
	if err := n.witness.write(kind, cause, e.NodeID, payload); err != nil {
		n.log.Error("failed to record a gossip event", "error", err)
	}
	n.leadership.wake()
}

// sealNow submits an event of this node, and returns once it is committed.
func (n *Node) sealNow(ctx context.Context, kind, cause, subject string, payload any) error {
	return n.sealAs(ctx, kind, n.witness.id(cause), subject, payload)
}

// own returns the proposal for an event of this node.
func (n *Node) own(kind, id, subject string, payload any) (fsm.Proposal, error) {
	b, err := json.Marshal(payload)
	if err != nil {
		return fsm.Proposal{}, fmt.Errorf("encode %s: %w", kind, err)
	}
	e := note{Kind: kind, ID: id, Subject: subject, Time: n.faults.Now().UnixNano(), Payload: b}
	return e.proposal(n.identity.NodeID()), nil
}

func (n *Node) sealAs(ctx context.Context, kind, id, subject string, payload any) error {
	p, err := n.own(kind, id, subject, payload)
	if err != nil {
		return err
	}
	pending, err := n.pipeline.Witness([]fsm.Proposal{p})
	if err != nil {
		return fmt.Errorf("commit %s: %w", kind, err)
	}
	acks, err := pending.Wait(ctx)
	if err != nil {
		return fmt.Errorf("commit %s: %w", kind, err)
	}
	if acks[0].Err != nil {
		return fmt.Errorf("commit %s: %w", kind, acks[0].Err)
	}
	return nil
}

func random(b []byte) { rand.Read(b) } // never fails: crypto/rand ends the program instead

// sealPeer commits the entry for a joining node, on the leader. Each incarnation gets one
// entry, whichever node leads. If policy requires approval, the node isn't added yet, and has
// to ask again.
func (n *Node) sealPeer(ctx context.Context, m membership.Member) error {
	id := "join/" + m.ServerID
	slot, known, err := n.ledger.Find(chain.Key{Workspace: pipeline.SystemWorkspace, Source: sourceNode, ID: id})
	switch {
	case err != nil:
		return err
	case !known:
		err = n.sealAs(ctx, catalog.KindClusterPeerAdd, id, m.NodeID, peerAdded(m, n.gossipMeta(m.NodeID)))
		if api.CodeOf(err) != api.Escalated {
			return err
		}
		return fmt.Errorf("%w: %w", membership.ErrUnavailable, acts.WaitsFor("its admission", api.AsError(err).Sequence))
	case slot.State == chain.SlotPending:
		return fmt.Errorf("%w: %w", membership.ErrUnavailable, acts.WaitsFor("its admission", slot.Sequence))
	case slot.State != chain.SlotSealed:
		return fmt.Errorf("%w: its admission was denied in entry %d", membership.ErrRefused, slot.Sequence)
	}
	return nil
}

// peerAdded returns the payload that records a joining node.
func peerAdded(m membership.Member, g membership.Meta) catalog.ClusterPeerAdd {
	name := g.Name
	if name == "" {
		name = short(m.NodeID)
	}
	return catalog.ClusterPeerAdd{
		NodeID: m.NodeID, ServerID: m.ServerID, Name: name, Platform: runtime.GOOS + "/" + runtime.GOARCH,
		PeerAddr: m.PeerAddr, APIAddr: g.APIAddr,
	}
}
