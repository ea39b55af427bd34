package auditreport

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// names says who or what is behind the IDs in the chain. It remembers nodes and tokens that are gone.
type names struct {
	nodes  map[string]node
	tokens map[string]string // such as "token 3k5ma7qwzx (laptop) of ann"
}

type node struct{ name, address string }

// learn notes what an entry of workspace system says about a node.
func (n *names) learn(e *chain.Entry) {
	if kind := e.Header.Kind; !strings.HasPrefix(kind, "boot.") && !strings.HasPrefix(kind, "cluster.peer.") {
		return
	}
	f := factsOf(e)
	old := n.nodes[f.NodeID]
	if f.Name == f.NodeID {
		f.Name = ""
	}
	n.nodes[f.NodeID] = node{cmp.Or(f.Name, old.name), cmp.Or(f.PeerAddr, old.address)}
}

// node returns a node's name and address, as far as the chain has them.
func (n *names) node(id string) string {
	return join(" at ", n.nodes[id].name, n.nodes[id].address)
}

// who returns a principal. For a node, it adds the name and address.
func (n *names) who(principal string) string {
	if id, ok := strings.CutPrefix(principal, "node:"); ok && n.node(id) != "" {
		return principal + " (" + n.node(id) + ")"
	}
	return principal
}

// requester returns who asked for an entry. A node records a sign-in for the person who signs in.
func (c *collector) requester(h *chain.Header) string {
	if !c.format.first && h.Workspace == catalog.SystemWorkspace && h.Kind == catalog.KindGovernanceSignIn {
		return h.Subject
	}
	return c.names.who(h.Principal)
}

// about puts the subject of an act into words if it is an ID, such as that of a token, a node, a
// request or an entry. Otherwise, it returns "".
func (c *collector) about(workspace, kind, subject string) string {
	if workspace != catalog.SystemWorkspace || c.format.first {
		return ""
	}
	seq, _ := strconv.ParseUint(subject, 10, 64) // 0 is neither a request nor redacted
	switch act := gates.ActOf(workspace, kind); {
	case kind == catalog.KindAuthTokenRevoke:
		return c.names.tokens[strings.TrimPrefix(subject, gates.TokenSubject(""))]
	case c.names.node(subject) != "":
		return "node " + c.names.node(subject)
	case act.Redacts:
		if d, ok := c.deleted[seq]; ok {
			return fmt.Sprintf("entry %d, %s by %s", seq, d.kind, d.principal)
		}
	case act.Ends() || kind == catalog.KindGovernanceApprove:
		if r, ok := c.before.Request(seq); ok {
			asked := c.askedIn(&r)
			return fmt.Sprintf("request %d by %s for %s", seq, r.Actor, join(" ", asked.Kind, asked.Subject))
		}
	}
	return ""
}

// askedIn returns what a request is for: its event, or the operation that a permit would allow.
func (c *collector) askedIn(r *gates.Request) gates.Event {
	asked := gates.Event{Workspace: r.Workspace, Source: r.Source, ID: r.ID, Kind: r.Kind, Subject: r.Subject, Principal: r.Actor}
	if r.ErasableNames {
		asked.Subject = c.subjects[r.Sequence]
	}
	return asked.Operation()
}

// join joins the texts that aren't empty.
func join(separator string, texts ...string) (all string) {
	for _, s := range texts {
		if all != "" && s != "" {
			all += separator
		}
		all += s
	}
	return all
}
