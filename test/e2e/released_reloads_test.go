package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

// TestUpgradeFromReleaseWithReloads has one upgraded node that reloads files, below a leader of version 0.3.0. That
// leader must record the node's entries, and still find its destinations after a shortened one.
func TestUpgradeFromReleaseWithReloads(t *testing.T) {
	long(t)
	released := processes.Released(t, "64c7dd96")
	dir := t.TempDir()
	write := func(name, text string) {
		next := filepath.Join(dir, "next")
		must(t, os.WriteFile(next, []byte(text), 0o600))
		must(t, os.Rename(next, filepath.Join(dir, name)))
	}
	destinations := "siem: {http: 'https://127.0.0.1:1', format: json, headers-file: headers, filter: {kind: no.such}}\n"
	for i := range 40 { // few enough for a follower to read their secrets
		destinations += fmt.Sprintf("d%d: {directory: .}\n", i)
	}
	write("forward.yaml", destinations)
	write("headers", "Authorization: Bearer first")
	write("hooks.yaml", "")
	c := startCluster(t, lab.Config{
		NodeBinary: func(n lab.Node) string {
			if n.Name == "n3" {
				return exonode
			}
			return released
		},
		NodeArgs: func(n lab.Node) []string {
			if n.Name != "n3" {
				return nil
			}
			return []string{"--forward", filepath.Join(dir, "forward.yaml"), "--hooks", filepath.Join(dir, "hooks.yaml")}
		},
	})
	c.lead("n1")
	recorded := func(text string) {
		c.await("a record of "+text, func(ctx context.Context) (bool, error) {
			for e, err := range c.on("n1").List(ctx, client.ListQuery{Filter: chain.Filter{Kind: catalog.KindBootConfig}}) {
				if err != nil || strings.Contains(string(e.Envelope.Payload), text) {
					return err == nil, err
				}
			}
			return false, nil
		})
	}
	write("hooks.yaml", "shop: {kind: shop.order}")
	recorded("added hook shop")
	write("headers", "Authorization: Bearer second")
	recorded("unchanged")

	report := c.redact("n1", c.submitSecret("one").sequence)
	if places := strings.Join(report.OutOfReach, "\n"); !strings.Contains(places, "the destination d39 ") {
		t.Errorf("the release names only these copies:\n%s", places)
	}
	verify := exec.CommandContext(c.ctx, released, "verify", "--addr", c.addr("n1"))
	verify.Env = lab.Environment()
	if out, err := verify.CombinedOutput(); err != nil {
		t.Errorf("the release can't verify the chain: %v\n%s", err, out)
	}
	c.checkIdentical()
}
