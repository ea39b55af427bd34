package events

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/node/server/describe"
)

// nodeNames puts the names of nodes into a table of entries.
type nodeNames struct {
	// members returns the cluster's members, or none after an error.
	members func() []client.Member
	// known has a name for each ID that was looked up. It is "" if the node isn't a member.
	known map[string]string
}

func newNodeNames(ctx context.Context, r client.Reader) *nodeNames {
	return &nodeNames{known: map[string]string{}, members: func() []client.Member {
		ctx, cancel := context.WithTimeout(ctx, cli.AskTimeout)
		defer cancel()
		members, _ := r.Members(ctx) // the table then shows IDs
		return members
	}}
}

// of returns a node's name, or "". It asks the cluster at most once per ID.
func (n *nodeNames) of(id string) string {
	if _, ok := n.known[id]; !ok && id != "" {
		n.known[id] = ""
		for _, m := range n.members() {
			n.known[m.NodeID] = m.Name
		}
	}
	return n.known[id]
}

// subject returns the subject of an entry for people. If the entry is about nodes, it has their names: from the
// payload, or else those of today's members.
func (n *nodeNames) subject(v *entryjson.Entry) string {
	if v.Workspace == catalog.SystemWorkspace && v.Kind == catalog.KindGovernanceEscalate && v.Beside != nil {
		asked, _ := about.Named(v.Payload.Data.JSON) // an unknown event keeps its subject as it is
		return describe.Subject(asked.Workspace, asked.Kind, v.Subject, v.Beside.JSON)
	}
	var p struct {
		NodeID                     string `json:"node_id"`
		Name, Address              string
		Voters, Nonvoters, Servers []struct{ Address string } // a server's address is its node's ID
	}
	if !describe.AboutNode(v.Workspace, v.Kind) || json.Unmarshal(v.Payload.Data.JSON, &p) != nil {
		return v.Subject
	}
	var all []string
	for _, s := range slices.Concat(p.Voters, p.Nonvoters, p.Servers) {
		all = append(all, cmp.Or(n.of(s.Address), s.Address))
	}
	id := cmp.Or(v.Subject, p.NodeID)
	if named := describe.Subject(v.Workspace, v.Kind, id, v.Payload.Data.JSON); named != id {
		if n.known[id] == "" {
			n.known[id] = p.Name // for later entries, even if the node has left since
		}
		return named
	}
	if name := n.of(id); name != "" {
		return name + " (" + id + ")"
	}
	return cmp.Or(id, strings.Join(all, ", "), p.Address)
}
