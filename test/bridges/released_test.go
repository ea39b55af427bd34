package bridges_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/kills"
	"github.com/exonode/exonode/test/kit/processes"
)

// TestRelayGoesBack runs the relays of the previous release and of this build in turns, with one directory.
func TestRelayGoesBack(t *testing.T) {
	released := processes.Released(t)
	node := processes.Start(t, lab.Config{Nodes: 1, Binary: released})
	dir := t.TempDir()
	socket := "unix:" + filepath.Join(dir, "s")
	app := processes.Client(t, client.Config{Addresses: []string{socket}, Source: "urn:app", RetryFor: time.Minute})
	turns := []string{released, processes.Binary(t), released, processes.Binary(t)}
	for _, binary := range turns {
		relay := exec.CommandContext(t.Context(), binary, "relay", "--data-dir", filepath.Join(dir, "queue"), "--listen", socket, "--wait", "1m", "--addr", node.Addrs()[0])
		if err := relay.Start(); err != nil {
			t.Fatal(err)
		}
		if _, err := app.Append(t.Context(), chain.Event{Kind: kills.Kind}); err != nil {
			t.Errorf("%s: %v", binary, err)
		}
		_ = relay.Process.Signal(os.Interrupt) // Wait reports an earlier end
		if err := relay.Wait(); err != nil {
			t.Fatalf("%s: %v", binary, err)
		}
	}
	if files, _ := filepath.Glob(filepath.Join(dir, "queue", "kept", "*")); len(files) != len(turns) {
		t.Errorf("kept files: %v", files)
	}
	recorded := 0
	for _, err := range processes.Client(t, client.Config{Addresses: node.Addrs()}).List(t.Context(), client.ListQuery{Filter: chain.Filter{Source: "urn:app"}}) {
		if err != nil {
			t.Fatal(err)
		}
		recorded++
	}
	if recorded != len(turns) {
		t.Errorf("%d entries, want %d", recorded, len(turns))
	}
}
