package node_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/damage"
)

// TestForkedNodeIsFenced checks what peers and clients get from a node that has posted a fork.
func TestForkedNodeIsFenced(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	nodes := startCluster(t, gates.Development, 3, nil)
	lead := leader(t, ctx, nodes)
	sameChains(t, ctx, nodes)
	forked := nodes[(slices.Index(nodes, lead)+1)%3]
	if err := errors.Join(lead.AskAsJoiner(ctx, forked.Node)); err != nil {
		t.Fatalf("before the fork: %v", err)
	}
	forked.PostCondition(func(s *damage.State) { s.Forked = "at size 9" })
	if err := forked.HaltRaft(); err != nil {
		t.Fatal(err)
	}

	fetch, begin, commit := lead.AskAsJoiner(ctx, forked.Node)
	for _, err := range []error{fetch, begin, commit} {
		if err == nil || !strings.Contains(err.Error(), "differs from a final checkpoint") {
			t.Errorf("a peer's call ended with %v", err)
		}
	}
	for _, n := range nodes {
		c, err := client.New(client.Config{Addresses: []string{n.APIAddr()}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		status, answer, err := c.ClusterAnswer(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if report := health.Judge([]health.Answer{{Status: answer}}); report.State != health.Down || report.Problems[0].Node != forked.cfg.Name {
			t.Errorf("asking %s: %+v", n.cfg.Name, report)
		}
		if n == forked && status.Ready {
			t.Error("the forked node is ready")
		}
	}

	c, err := client.New(client.Config{Addresses: []string{forked.APIAddr(), lead.APIAddr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if before, err := c.Scrub(ctx, forked.NodeID()); err != nil || before.Forked != "at size 9" {
		t.Errorf("a request that the leader relays: %+v, %v", before, err)
	}
}
