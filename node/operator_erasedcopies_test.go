package node_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/forward"
	"github.com/exonode/exonode/test/sim"
)

// TestFindCopies checks that each place that has had a payload is named, and no other.
func TestFindCopies(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		destinations := func(settings ...string) []*forward.Destination {
			var text string
			for _, s := range settings {
				name, rest, _ := strings.Cut(s, " ")
				text += fmt.Sprintf("%s: {directory: %s, %s}\n", name, t.TempDir(), rest)
			}
			path := filepath.Join(t.TempDir(), "forward.yaml")
			t.Must(os.WriteFile(path, []byte(text), 0o600))
			all, err := forward.Load(path, "test")
			t.Must(err)
			return all
		}
		kept := destinations("all", "bare payloads: false", "other filter: {workspace: other}")
		first, former, archive := append(destinations("dropped"), kept...), t.TempDir(), t.TempDir()
		nodes := startCluster(t, gates.Development, 2, func(c *node.Config) { c.Forward, c.Storage.Tiers.Archive = first, former })
		n := leader(t, ctx, nodes)
		removed := nodes[1-slices.Index(nodes, n)]
		for _, each := range nodes { // these must not hide the destinations
			t.Must(each.RecordNewSecret(ctx))
		}
		seq, err := n.append(ctx, event("s", 1))
		t.Must(err)
		t.Must(n.Remove(ctx, local, removed.NodeID()))
		removed.endsWith(membership.ErrRemoved)
		n.stop()
		stopped := n.View().Head().Size
		n.cfg.Forward, n.cfg.Storage.Tiers.Archive = kept, archive
		n = n.again()
		n.ready(t, ctx)
		for recorded := false; !recorded; { // its new settings
			size := n.View().Head().Size
			for _, err := range n.Scan(ctx, chain.Filter{Kind: catalog.KindBootConfig}, stopped, size, false) {
				t.Must(err)
				recorded = true
			}
			if !recorded && !wait.On(ctx, n.Grown(size)) {
				t.Fatal(ctx.Err())
			}
		}
		t.Must(os.MkdirAll(filepath.Join(n.cfg.DataDir, "damaged", "1"), 0o700))
		_, err = n.AdviseBackup(t.Context(), api.BackupReport{})
		t.Must(err)

		copies := func(seq uint64) string {
			done, err := n.Redact(ctx, local, []uint64{seq}, "a test")
			t.Must(err)
			n.purged(t, ctx, done[0].Sequence)
			members, err := n.Purged(ctx, done[0].Sequence)
			t.Must(err)
			return fmt.Sprintf("%+v", n.FindCopies(ctx, seq, done[0].Sequence, members))
		}
		later, err := n.append(ctx, event("s", 2))
		t.Must(err)
		before, after := copies(seq), copies(later)
		for text, want := range map[string][2]bool{
			"destination all ":                {true, true},
			"destination bare ":               {false, false},
			"destination other ":              {false, false},
			"destination dropped ":            {true, false},
			"the disk of " + removed.cfg.Name: {true, false},
			"the archive at " + former:        {true, false},
			archive + " Done:true":            {true, true},
			"has set aside in":                {true, true},
			"one was reported at":             {true, false},
			"can't all be read":               {false, false},
		} {
			if got := [2]bool{strings.Contains(before, text), strings.Contains(after, text)}; got != want {
				t.Errorf("%q: %v, want %v, in\n%s\n%s", text, got, want, before, after)
			}
		}
	})
}
