package main

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
)

// stopWhenReady collects the output of dev, and interrupts it once it says how to do that.
type stopWhenReady struct {
	strings.Builder
	stop context.CancelFunc
}

func (w *stopWhenReady) WriteString(s string) (int, error) {
	if strings.Contains(s, "Ctrl-C") {
		w.stop()
	}
	return w.Builder.WriteString(s)
}

// TestDevPolicy checks that dev creates a policy's members, and refuses to continue with a changed file.
func TestDevPolicy(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	dev := func(document string) (string, error) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		out := &stopWhenReady{stop: stop}
		a := &app{stdin: strings.NewReader(document), stdout: out, stderr: out, timeout: time.Minute}
		cfg := lab.Config{Binary: "exonode", Nodes: 1, Dir: dir, Principals: true}
		wanted, err := a.devPolicy(&cfg, "-")
		if err == nil {
			err = a.dev(ctx, cfg, wanted)
		}
		return out.String(), err
	}
	const policy = "protect: [{what: app.deploy, by: sre}]\nteams: {sre: [ann]}\n"
	out, err := dev(policy)
	if err != nil || !strings.Contains(out, "--key-file "+filepath.Join(dir, "credentials", "ann.key")) {
		t.Fatalf("first start: %v\n%s", err, out)
	}
	if exists(filepath.Join(dir, "credentials", "responder.token")) {
		t.Error("a principal can declare emergencies")
	}
	out, err = dev(strings.Replace(policy, "ann", "bob", 1))
	if exitStatus(err) != exitUsage || !strings.Contains(out, "teams.sre: [ann] -> [bob]") {
		t.Errorf("start with a changed file: %v\n%s", err, out)
	}
}
