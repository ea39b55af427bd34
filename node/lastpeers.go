package node

import (
	"encoding/json"
	"reflect"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// peersFile contains lastPeers, as JSON. A node whose ledger or key is damaged learns from it who it was,
// and where the other members are.
const peersFile = "peers.json"

// lastPeers describes the cluster as a node last knew it. The zero value means that nothing is known.
type lastPeers struct {
	NodeID string `json:"node_id,omitempty"`
	// Members and Voters are their numbers, including this node. Voter is set if it votes.
	Members int      `json:"members,omitempty"`
	Voters  int      `json:"voters,omitempty"`
	Voter   bool     `json:"voter,omitempty"`
	Addrs   []string `json:"addresses,omitempty"`
}

// alone reports whether the node is known to be the only member.
func (p lastPeers) alone() bool { return p.Members == 1 }

// readPeers returns the zero value if the file is missing or damaged.
func (d *dataDir) readPeers() (p lastPeers) {
	if b, err := d.files.ReadFile(d.sub(peersFile)); err != nil || json.Unmarshal(b, &p) != nil {
		return lastPeers{}
	}
	return p
}

func (d *dataDir) writePeers(p lastPeers) error {
	b, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return d.replace(peersFile, b)
}

// keepPeers brings the file up to date, if this node is a member.
func (s *storage) keepPeers() error {
	view := s.view()
	servers := view.Configuration().Servers
	p := lastPeers{Members: len(servers)}
	for _, server := range servers {
		if server.Voter {
			p.Voters++
		}
		if id := fsm.NodeID(server.ID); id == s.id {
			p.NodeID, p.Voter = id, server.Voter
		} else if n, _ := view.Node(id); n.PeerAddr != "" {
			p.Addrs = append(p.Addrs, n.PeerAddr)
		}
	}
	if view.Rules() < gates.RepairRules || p.NodeID == "" || reflect.DeepEqual(p, s.dir.readPeers()) {
		return nil
	}
	return s.dir.writePeers(p)
}
