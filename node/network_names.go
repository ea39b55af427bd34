package node

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/nodeapi"
)

// nameOf returns a node's name, or the start of its ID. Gossip comes before the chain, which may have been
// written before the name was known.
func (n *network) nameOf(id string) string {
	if id == n.id {
		return n.cfg.Name
	}
	rec, _ := n.store.view().Node(id)
	return cmp.Or(n.listing(id).gossip.Meta.Name, rec.Name, short(id))
}

// nodeFields lists the fields of payloads that hold a node's ID, with the prefix of the fields for its name and address.
var nodeFields = []struct{ id, prefix string }{{"node_id", ""}, {"from_node", "from_"}, {"to_node", "to_"}}

// withNames adds the name and peer address of each node that the payload of a cluster.* or boot.network entry
// identifies. It keeps the payload's own fields.
func (n *network) withNames(kind string, payload []byte) []byte {
	if !strings.HasPrefix(kind, "cluster.") && kind != catalog.KindBootNetwork || n.store.view().Rules() < fsm.NameRules {
		return payload
	}
	return addNames(payload, n.describe)
}

// recordAbout records what this node has observed of a peer, with the peer's name. The caller gives the name, since
// gossip reports events before the network is complete.
func (n *network) recordAbout(cause, nodeID, name string, payload any) error {
	b, err := json.Marshal(payload)
	if err != nil {
		return err
	}
	if n.store.view().Rules() >= fsm.NameRules {
		b = addNames(b, func(m *nodeapi.Member) { m.Name = name })
	}
	return n.journal.Write(catalog.KindOf(payload), cause, nodeID, json.RawMessage(b))
}

func addNames(payload []byte, describe func(*nodeapi.Member)) []byte {
	var fields map[string]any
	if json.Unmarshal(payload, &fields) != nil {
		return payload
	}
	add := func(field, value string) {
		if _, has := fields[field]; !has && value != "" {
			member, _ := json.Marshal(map[string]string{field: value}) // strings always encode
			payload = []byte(string(payload[:len(payload)-1]) + "," + string(member[1:]))
		}
	}
	for _, f := range nodeFields {
		if id, _ := fields[f.id].(string); id != "" {
			m := nodeapi.Member{NodeID: id}
			describe(&m)
			add(f.prefix+"name", m.Name)
			add(f.prefix+"peer_addr", m.PeerAddr)
		}
	}
	return payload
}

// joinerName returns the name of a node that asks to join. Gossip rarely has it yet, so the node itself is asked.
func (n *network) joinerName(ctx context.Context, m membership.Member) string {
	if n.listing(m.NodeID).gossip.Meta.Name == "" && n.store.view().Rules() >= fsm.NameRules {
		ctx, cancel := context.WithTimeout(ctx, askFor)
		defer cancel()
		var about About
		reply, peer, err := callAt(ctx, n.trans, m.PeerAddr, methodAbout, nil)
		if err == nil && peer.NodeID == m.NodeID && json.Unmarshal(reply, &about) == nil && about.Name != "" {
			return about.Name
		}
	}
	return n.nameOf(m.NodeID)
}

// runName records this node's name if it started before the rules version that keeps names. It waits for the
// entry with the node's keys, which gives a new node's name.
func (n *network) runName(ctx context.Context) error {
	for {
		view := n.store.view()
		if rec, _ := view.Node(n.id); view.Rules() >= fsm.NameRules && rec.CosignKey != "" {
			if rec.Name == n.cfg.Name {
				return nil
			}
			return n.recordNetwork()
		}
		if !wait.For(ctx, time.Second) {
			return nil
		}
	}
}
