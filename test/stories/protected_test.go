package stories

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/gates/policyfile"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/test/sim"
)

// This file has the steps for stories about policies that protect the cluster's operations.

// Olga, anna, bert and cora have every role, and a key. Otto is only an operator.
const anna, bert, cora, otto token = "annafirst", "bertfirst", "corafirst", "ottofirst"

func (k token) principal() string { return string(k[:4]) }

func keyOf(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

// plainPolicy protects nothing.
const plainPolicy = `environment: development
separation: dynamic
teams: {security: [anna, bert, cora]}
retain: [{what: app.step, for: 1 year}]
`

// protectingAll returns a policy that names every operation of the table, even those that can't be protected.
func protectingAll(t *sim.T) *gates.Policy {
	protect := "protect:\n  - {what: '*', by: security}\n"
	approvals := "approvals:\n"
	for _, o := range operations.All() {
		if o.Way == operations.Vital {
			approvals += fmt.Sprintf("  - {kind: %s, roles: [judge], ttl: 1d}\n", o.Name)
		}
		if o.Name != "" {
			protect += fmt.Sprintf("  - {what: %s, by: security}\n", o.Name)
		}
	}
	return parsePolicy(t, plainPolicy+protect+approvals)
}

func parsePolicy(t *sim.T, text string) *gates.Policy {
	t.Helper()
	p, err := policyfile.Parse([]byte(text))
	t.Must(err)
	return &p
}

// protected is a cluster with a policy.
type protected struct {
	t      *sim.T
	voters []*sim.Node
	// file has the secret in force.
	file *node.ClusterFile
}

func startProtected(t *sim.T, count int, policy *gates.Policy) *protected {
	t.Helper()
	p := &protected{t: t, voters: t.AddCluster(count)}
	g := *p.voters[0].Config.Cluster.Genesis
	g.Policy = policy.Encode()
	g.Environment = string(policy.Environment)
	add := func(list *[]json.RawMessage, v any) {
		b, err := json.Marshal(v)
		t.Must(err)
		*list = append(*list, b)
	}
	for _, k := range []token{olga, anna, bert, cora, otto} {
		name := k.principal()
		for _, role := range gates.Roles() {
			if k != otto || role == gates.Operator {
				add(&g.Grants, gates.FirstGrant{Principal: name, Role: role})
			}
		}
		hash := k.hash()
		add(&g.Tokens, gates.FirstToken{ID: string(k), Principal: name, Hash: hex.EncodeToString(hash[:])})
		add(&g.Keys, gates.FirstKey{Principal: name, PublicKey: hex.EncodeToString(keyOf(name).Public().(ed25519.PublicKey))})
	}
	p.file = withGenesis(t, p.voters[0].Config.Cluster, g)
	for _, n := range p.voters {
		n.Config.Cluster = p.file
	}
	t.Start(p.voters...)
	t.AwaitWhole()
	return p
}

// join starts a node that AddNode or AddStandby has returned.
func (p *protected) join(n *sim.Node) *sim.Node {
	p.t.Helper()
	n.Config.Cluster = p.file
	p.t.Start(n)
	p.t.AwaitWhole()
	return n
}

// as returns a client of the first voter.
func (p *protected) as(k token) *client.Client { return as(p.t, k, p.voters[0]) }

// view returns the first voter's view, once that has every committed entry.
func (p *protected) view() *fsm.View {
	n := p.voters[0].Process()
	p.t.Await(func() error { return only(n.Await(p.t.Context(), nodeapi.Consistency{Level: nodeapi.Linearizable})) })
	return n.View()
}

func (p *protected) state() gates.State { return p.view().Gates() }

// waits returns the request for which a call waits.
func (p *protected) waits(err error) uint64 {
	p.t.Helper()
	if api.CodeOf(err) != api.Escalated {
		p.t.Fatalf("the call doesn't wait for approval: %v", err)
	}
	return api.AsError(err).Sequence
}

// decide has someone approve or reject a request.
func (p *protected) decide(k token, request uint64, approve bool) error {
	c := p.as(k)
	r, err := c.Request(p.t.Context(), request)
	if err == nil {
		_, err = c.Decide(p.t.Context(), r, client.Decision{Approve: approve, Reason: "checked", Key: keyOf(k.principal())})
	}
	return err
}

// rotateSecret draws a new secret each time, as the command does.
func (p *protected) rotateSecret(c *client.Client) error {
	next, err := node.RenewClusterFile(p.file.Document)
	p.t.Must(err)
	if _, err := c.RotateSecret(p.t.Context(), p.file.Secret.Reveal(), next.Secret.Reveal()); err != nil {
		return err
	}
	p.file = next
	return nil
}

// identityKey returns the key that the first voter's chain has for a node.
func (p *protected) identityKey(n *sim.Node) string {
	known, _ := p.view().Node(n.Process().NodeID())
	return known.TLSKey
}
