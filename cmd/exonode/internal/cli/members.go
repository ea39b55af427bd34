package cli

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/client"
)

// WithScheme adds the scheme of the configured addresses to the API address that a member announces.
func (a *App) WithScheme(addr string) string {
	if a.TLSCA == "" && len(a.Addrs) > 0 && strings.HasPrefix(a.Addrs[0], "https://") {
		return "https://" + addr
	}
	return addr
}

// ReachNode connects to the node with the given id, id prefix, name or address. It checks the node's id,
// because another node may answer at the announced address: each host has its own loopback.
func (a *App) ReachNode(ctx context.Context, c *client.Client, node string) (*client.Client, client.Status, error) {
	m, err := FindMember(ctx, c, node)
	if err != nil {
		return nil, client.Status{}, err
	}

	// If the node is at one of --addr, use that address.
	var last error // of the announced address
	for _, addr := range append(c.Addresses(), a.WithScheme(m.APIAddr)) {
		of, s, err := a.ConnectNode(ctx, addr)
		last = err
		if err != nil {
			continue
		}
		if s.NodeID == m.NodeID && alwaysAnswers(ctx, of, m.NodeID) {
			return of, s, nil
		}
		if err := of.Close(); err != nil {
			return nil, client.Status{}, err
		}
	}
	if wrongCertificate(last) {
		return nil, client.Status{}, Failf(CodeUnreachable, "add the node to --addr, by a name that its certificate has, and check --tls-ca",
			"can't reach node %s at %s, the address that it announces: %s", NodeTitle(m), m.APIAddr, WhyNoAnswer(last))
	}
	why := "it has announced no address for clients"
	if m.APIAddr != "" {
		why = "it doesn't answer at " + m.APIAddr + ", the address that it announces"
	}
	return nil, client.Status{}, Failf(CodeUnreachable, "run the command on that node's host, or set --addr to an address of the node, not of a load balancer; only its own host can reach a node that listens on loopback",
		"can't reach node %s: %s", NodeTitle(m), why)
}

// alwaysAnswers reports whether further calls reach the same node. Behind a load balancer, they usually don't.
func alwaysAnswers(ctx context.Context, c *client.Client, nodeID string) bool {
	for range 8 {
		if s, err := c.Status(ctx); err != nil || s.NodeID != nodeID {
			return false
		}
	}
	return true
}

// AskTimeout limits how long one node may take to answer with its id.
const AskTimeout = 2 * time.Second

// ConnectNode connects to one address and returns the status of the node there.
func (a *App) ConnectNode(ctx context.Context, addr string) (*client.Client, client.Status, error) {
	c, err := a.ConnectTo(ctx, []string{addr}, client.Config{})
	if err != nil {
		return nil, client.Status{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, AskTimeout)
	defer cancel()
	s, err := c.Status(ctx)
	if err != nil {
		return nil, s, errors.Join(err, c.Close())
	}
	return c, s, nil
}

// FindMember returns the member with the given id, id prefix, name or address.
func FindMember(ctx context.Context, c *client.Client, node string) (client.Member, error) {
	members, err := c.Members(ctx)
	if err != nil {
		return client.Member{}, err
	}
	return PickMember(members, node)
}

// shortName matches names such as n2 or nb, and the empty name. They never stand for the beginning of an id: one id in
// 32 begins with n2, so a repeated "cluster remove n2" could remove another node.
var shortName = regexp.MustCompile(`^(n[a-z]|n[0-9]{0,3})?$`)

// PickMember is FindMember for a given list of members.
func PickMember(members []client.Member, node string) (client.Member, error) {
	// Prefer exact matches: one node's name may be a prefix of another node's id.
	found := slices.DeleteFunc(slices.Clone(members), func(m client.Member) bool {
		return node == "" || !slices.Contains([]string{m.NodeID, m.Name, m.APIAddr, m.PeerAddr}, node)
	})
	if len(found) == 0 && !shortName.MatchString(node) {
		found = slices.DeleteFunc(slices.Clone(members), func(m client.Member) bool { return !strings.HasPrefix(m.NodeID, node) })
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return client.Member{}, Failf(CodeUnknownNode, "`exonode cluster members` lists the nodes; give a name, an id, or the first five characters of an id", "no node is called %q", node)
	}
	titles := make([]string, len(found))
	for i, m := range found {
		titles[i] = NodeTitleAndState(m)
	}
	return client.Member{}, Failf(CodeUnknownNode, "use the id instead of the name", "%q matches several nodes: %s", node, strings.Join(titles, "; "))
}

// NodeTitleAndState returns a member's title, and says whether other nodes can reach it.
func NodeTitleAndState(m client.Member) string {
	if m.Gossip == "" {
		return NodeTitle(m)
	}
	return NodeTitle(m) + ", " + m.Gossip
}

// NodeTitle returns a member's id and name.
func NodeTitle(m client.Member) string {
	if m.Name == "" {
		return m.NodeID
	}
	return fmt.Sprintf("%s (%s)", m.NodeID, m.Name)
}
