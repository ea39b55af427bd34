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
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/host/diskspace"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/test/sim"
)

// TestForkedNodeIsFenced checks what peers and clients get from a node that has posted a fork.
func TestForkedNodeIsFenced(t *testing.T) {
	sim.Test(t, func(t *sim.T) {
		t.ConnectClients()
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
	})
}

// TestGrowthSurvivesARestart starts a node whose ledger grew by a terabyte per day before it was stopped.
func TestGrowthSurvivesARestart(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		n := leader(t, ctx, startCluster(t, gates.Development, 1, nil))
		<-time.After(5 * time.Second) // for the newest rules, with which files have checksums
		for round := range 2 {
			status, err := n.Status(ctx)
			for err == nil && status.Storage.Usage == nil && wait.For(ctx, 10*time.Millisecond) {
				status, err = n.Status(ctx)
			}
			if err != nil || status.Storage.Usage == nil {
				t.Fatalf("no usage: %v", err)
			}
			s := status.Storage
			if round == 1 {
				if g := s.Usage.Growth; g == nil || g.BytesPerDay != 1e12 || g.Days != 2 || s.DiskFullSeconds == 0 || s.Usage.RaftBytes == 0 {
					t.Errorf("after the restart: %+v, %+v, growth %+v", s, s.Usage, g)
				}
				return
			}
			if s.Usage.Growth != nil || s.DiskFullSeconds != 0 {
				t.Errorf("a new node guesses: %+v, %+v", s, s.Usage.Growth)
			}
			now := time.Now()
			n.stop()
			if err := n.cfg.SaveGrowth(&diskspace.History{Samples: []diskspace.Sample{{At: now.Add(-48 * time.Hour)}, {At: now, OtherBytes: 2e12}}}); err != nil {
				t.Fatal(err)
			}
			n = leader(t, ctx, []*testNode{n.again()})
		}
	})
}
