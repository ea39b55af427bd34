// Command exonode runs, uses and checks an Exonode cluster: one binary for nodes, operators and
// auditors. Its commands are in internal/cli, below this folder.
package main

import (
	"context"
	"io"
	"log"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
	_ "time/tzdata" // the image has no zone files, and neither has Windows

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/audit"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/cluster"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/events"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/govern"
	"github.com/exonode/exonode/cmd/exonode/internal/cli/nodes"
	"github.com/exonode/exonode/cmd/internal/provenance"
	"github.com/exonode/exonode/internal/host/hostinfo"
	"github.com/exonode/exonode/internal/network/outbound"
)

// The Makefile has the linker set the version and the commit.
var release, revision string

// init runs on the process's first thread, before any input is read, as RelaxTimers requires.
func init() {
	if slices.Contains(os.Args, "serve") {
		if cmd, _, err := newApp(nil, nil, nil).Root().Find(os.Args[1:]); err == nil && cmd.CommandPath() == "exonode serve" {
			nodes.RelaxTimers()
		}
	}
}

func main() {
	log.SetOutput(outbound.UnquotedLog{To: log.Writer()})
	time.AfterFunc(20*time.Millisecond, func() { hostinfo.KeepWithin(hostinfo.MemoryLimit()) }) // a short command ends first
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// run executes one command line and returns the exit status.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return newApp(stdin, stdout, stderr).Run(ctx, args)
}

// newApp returns the program with all its commands.
func newApp(stdin io.Reader, stdout, stderr io.Writer) *cli.App {
	built := provenance.Find(release, revision)
	return &cli.App{
		Printer: cli.Printer{Stdout: stdout, Stderr: stderr},
		Stdin:   stdin,
		Version: built.Version, Build: built.Commit,
		Groups: []cli.Group{nodes.Local, nodes.Group, events.Group, audit.Group, cluster.Group, govern.Group},
	}
}
