package runout

import (
	"fmt"
	"slices"

	"github.com/exonode/exonode/chain/succession"
)

// Node is what a member reports about itself. Members send it to each other as JSON.
type Node struct {
	Name         string
	Certificates []Certificate `json:",omitempty"`
	// Authority is set if the node issues its own certificate.
	Authority *Authority `json:",omitempty"`
	// Rotations counts the rotations of its keys.
	Rotations int `json:",omitempty"`
	// GuardsOperations is always set. Without it, a node of 0.5.0 concludes that this one rotates and promotes without a permit.
	GuardsOperations bool `json:",omitempty"`
}

// Certificate is a certificate that a node relies on.
type Certificate struct {
	// What is its description, as in "the API's certificate", and Files says what to replace, as in "--tls-cert and --tls-key".
	What, Files string
	Period
	// Serves is set if clients can't reach the node without it.
	Serves bool `json:",omitempty"`
}

// rotationsLimit is the subject of the item about a node's keys.
const rotationsLimit = "rotations of a node's keys"

// nodeItems returns the certificates and limits of nodes that are near their end.
func nodeItems(in *Input) (items []Item) {
	stopsServing := func(c Certificate) bool { return c.Serves && c.pressing(in.Now) }
	keepsServing := func(n Node) bool { return !slices.ContainsFunc(n.Certificates, stopsServing) }
	allStop := !slices.ContainsFunc(in.Nodes, keepsServing)
	for _, n := range in.Nodes {
		for _, c := range n.Certificates {
			if !c.unrenewed(in.Now) {
				continue
			}
			item := Item{
				What: NodeCertificate, Subject: c.What, Node: n.Name, Expires: c.Until, Warning: allStop && stopsServing(c),
				Problem: fmt.Sprintf("on %s, %s %s", n.Name, c.What, c.expiry(in.Now)),
				Remedy:  fmt.Sprintf("Renew it, and replace %s. The node needs no restart: see docs/run/replace-credentials.md.", c.Files),
			}
			if item.Warning {
				item.Problem += ", and clients can then reach no node"
			}
			items = append(items, item)
		}
		if nearlyFull(n.Rotations, succession.MaxRotations) {
			items = append(items, Item{
				What: Limit, Subject: rotationsLimit, Node: n.Name, Left: succession.MaxRotations - n.Rotations, Limit: succession.MaxRotations,
				Problem: fmt.Sprintf("%s has used %d of its %d rotations of keys", n.Name, n.Rotations, succession.MaxRotations),
				Remedy:  "Replace the node with a new one: see docs/run/replace-nodes.md.",
			})
		}
	}
	return items
}
