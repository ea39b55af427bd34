package server_test

import (
	"context"
	"testing"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
)

// forgetful is a node with a forgotten token.
type forgetful struct{ server.Node }

func (forgetful) AskMembers(_ context.Context, s *nodeapi.Status) {
	s.ForgottenTokens = []gates.Token{{ID: "3k5ma7qwzx", Principal: "ci"}}
}

// TestForgottenTokens checks that the status names tokens only to callers who may list them.
func TestForgottenTokens(t *testing.T) {
	r := start(t, func(c *server.Config) { c.Access, c.Node = new(guard), forgetful{c.Node} })
	for role, want := range map[string]int{"auditor": 1, "operator": 1, "reader": 0, "submitter": 0} {
		c, err := client.New(client.Config{Addresses: []string{r.url}, Token: func(context.Context) (string, error) { return role, nil }})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, status, err := c.ClusterAnswer(t.Context()); err != nil || len(status.GetForgottenTokens()) != want {
			t.Errorf("%s sees %v, %v; want %d tokens", role, status.GetForgottenTokens(), err, want)
		}
	}
}
