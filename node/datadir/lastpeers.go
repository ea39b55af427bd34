package datadir

import (
	"encoding/json"
	"reflect"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// lastPeers is the content of peersFile, as JSON. A node whose ledger or key is damaged learns from it who it was,
// and where the other members are. The zero value means that nothing is known.
type lastPeers struct {
	NodeID string `json:"node_id,omitempty"`
	// Members and Voters are their numbers, including this node. Voter is set if it votes.
	Members int      `json:"members,omitempty"`
	Voters  int      `json:"voters,omitempty"`
	Voter   bool     `json:"voter,omitempty"`
	Addrs   []string `json:"addresses,omitempty"`
	Role    role     `json:"role,omitempty"`
}

// alone reports whether the node is known to be the only member.
func (p lastPeers) alone() bool { return p.Members == 1 }

// readPeers returns the zero value if the file is missing or damaged.
func (d *Dir) readPeers() (p lastPeers) {
	if b, err := d.files.ReadFile(d.Path(peersFile)); err != nil || json.Unmarshal(b, &p) != nil {
		return lastPeers{}
	}
	return p
}

func (d *Dir) writePeers(p lastPeers) error {
	b, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return d.Replace(peersFile, b)
}

// KeepPeers brings peersFile up to date, if this node is a member.
func (d *Dir) KeepPeers() error {
	before := d.readPeers()
	if before.Role == roleRehearsal {
		return nil
	}
	view := d.FSM.View()
	servers := view.Configuration().Servers
	p := lastPeers{Members: len(servers)}
	for _, server := range servers {
		if server.Voter {
			p.Voters++
		}
		if id := fsm.NodeID(server.ID); id == d.Identity.NodeID() {
			p.NodeID = id
			p.Voter = server.Voter
			p.Role = roleOf(server)
		} else if n, _ := view.Node(id); n.PeerAddr != "" {
			p.Addrs = append(p.Addrs, n.PeerAddr)
		}
	}
	if view.Rules() < gates.RepairRules || p.NodeID == "" || reflect.DeepEqual(p, before) {
		return nil
	}
	return d.writePeers(p)
}

// PeerAddrs returns the last known addresses of the other members.
func (d *Dir) PeerAddrs() []string { return d.readPeers().Addrs }

// SavePeerAddrs replaces the addresses of the other members.
func (d *Dir) SavePeerAddrs(addrs []string) error {
	p := d.readPeers()
	p.Addrs = addrs
	return d.writePeers(p)
}
