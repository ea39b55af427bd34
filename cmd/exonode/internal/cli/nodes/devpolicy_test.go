package nodes

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// TestMain provides a program named exonode with this package's commands, which is all that dev starts.
func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"exonode": func() {
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		a := &cli.App{Printer: cli.Printer{Stdout: os.Stdout, Stderr: os.Stderr}, Stdin: os.Stdin, Groups: []cli.Group{Group}}
		status := a.Run(ctx, os.Args[1:])
		stop()
		os.Exit(status)
	}})
}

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
		a := &cli.App{Printer: cli.Printer{Stdout: out, Stderr: out}, Stdin: strings.NewReader(document), Timeout: time.Minute}
		cfg := lab.Config{Binary: "exonode", Nodes: 1, Dir: dir, Principals: true}
		wanted, err := devPolicy(a, &cfg, "-")
		if err == nil {
			err = runDev(ctx, a, cfg, wanted, "", "")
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
	if cli.ExitStatus(err) != cli.ExitUsage || !strings.Contains(out, "teams.sre: [ann] -> [bob]") {
		t.Errorf("start with a changed file: %v\n%s", err, out)
	}
}
