package stories

import (
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/test/sim"
)

// This file has the steps for stories about principals and their tokens.

// token is a token's ID, of 8 letters or more. Its secret follows from that.
type token string

// The tokens of the first principals: olga operates, reads and approves, shop submits, and rita only reads.
const olga, shop, rita token = "olgafirst", "shopfirst", "ritafirst"

func (k token) secret() string { return strings.Repeat(string(k), 4) }
func (k token) text() string   { return "exo_" + string(k) + "_" + k.secret() }
func (k token) hash() [32]byte { return gates.TokenHash(string(k), k.secret()) }

// startWithPeople is like StartCluster, for a development cluster with principals.
func startWithPeople(t *sim.T, count int) []*sim.Node {
	t.Helper()
	nodes := t.AddCluster(count)
	file := nodes[0].Config.Cluster
	g := *file.Genesis
	add := func(list *[]json.RawMessage, v any) {
		b, err := json.Marshal(v)
		t.Must(err)
		*list = append(*list, b)
	}
	for _, p := range []struct {
		token token
		roles []gates.Role
	}{{olga, gates.Roles()}, {shop, []gates.Role{gates.Submitter}}, {rita, []gates.Role{gates.Reader}}} {
		name := strings.TrimSuffix(string(p.token), "first")
		for _, role := range p.roles {
			add(&g.Grants, gates.FirstGrant{Principal: name, Role: role})
		}
		hash := p.token.hash()
		add(&g.Tokens, gates.FirstToken{ID: string(p.token), Principal: name, Hash: hex.EncodeToString(hash[:])})
	}
	public := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public().(ed25519.PublicKey)
	add(&g.Keys, gates.FirstKey{Principal: "olga", PublicKey: hex.EncodeToString(public)})
	file = withGenesis(t, file, g)
	for _, n := range nodes {
		n.Config.Cluster = file
	}
	t.Start(nodes...)
	t.AwaitWhole()
	return nodes
}

func withGenesis(t *sim.T, file *node.ClusterFile, g fsm.Genesis) *node.ClusterFile {
	document, err := g.Encode()
	t.Must(err)
	file, err = node.NewClusterFile(file.Secret, document)
	t.Must(err)
	return file
}

// as returns a client of some nodes with a token, which is closed when the story ends.
func as(t *sim.T, k token, nodes ...*sim.Node) *client.Client {
	t.Helper()
	return connect(t, client.Config{Token: func(context.Context) (string, error) { return k.text(), nil }}, nodes...)
}

// connect returns a client of some nodes, with the credentials of cfg.
func connect(t *sim.T, cfg client.Config, nodes ...*sim.Node) *client.Client {
	t.Helper()
	transport := &http.Transport{DialContext: t.Dial, Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	cfg.Transport = transport
	cfg.RetryFor = time.Minute
	for _, n := range nodes {
		cfg.Addresses = append(cfg.Addresses, n.Config.API.Listen)
	}
	c, err := client.New(cfg)
	t.Must(err)
	t.Cleanup(func() { t.Must(c.Close()) })
	return c
}

// issue has olga issue a token.
func issue(t *sim.T, n *sim.Node, k token, principal string, ttl time.Duration) {
	t.Helper()
	c := as(t, olga, n)
	defer c.Close()
	_, err := c.IssueToken(t.Context(), client.NewToken{ID: string(k), Principal: principal, Hash: k.hash(), TTL: ttl})
	t.Must(err)
}
