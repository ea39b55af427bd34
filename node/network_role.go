package node

import "github.com/exonode/exonode/internal/standby"

// standsBy reports whether this node is a standby, or is joining as one.
func (n *network) standsBy() bool { return standby.Is(n.host.ID, n.members.Voter(n.id)) }

// expect returns how many nodes this one waits for to form a cluster. A standby only joins, even if it shares the
// voters' settings.
func (n *network) expect() int {
	if standby.Marked(n.host.ID) {
		return 0
	}
	return n.cfg.Discovery.Expect
}

// logRole says if this node is a standby, or isn't one despite its settings. Those must not stop a node that has just
// taken over.
func (n *network) logRole() {
	switch {
	case n.standsBy():
		n.log.Info("this node is a standby: it has no vote until an operator promotes it")
	case n.cfg.Standby:
		n.log.Warn("--standby has no effect, since this node has joined as a voter, or has been promoted or recovered",
			"hint", "remove the setting; to make the machine a standby, run `exonode cluster leave`, and start it with an empty data directory")
	}
}
