package cli

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/nodeuser"
	"github.com/exonode/exonode/internal/timing/wait"
)

// longRunning lists the commands that run until they are stopped, or for as long as their input lasts.
// TestCommandsAreClassified fails for a new command until it is here, or in that test's list of the others.
// A client that continues after errors reports them through a Job.
var longRunning = []string{
	"serve", "dev", "relay", "monitor", "anchor", "tail", "submit", "request watch", "backup follow",
	"bench", "chaos up", "chaos supervise", "chaos run", "chaos test",
}

// KeepRunning is the name of the flag that makes a short command a long-running one.
const KeepRunning = "keep-running"

// LongRunning reports whether SIGHUP makes a command read its files again, instead of ending it.
func LongRunning(cmd *cobra.Command) bool {
	_, path, _ := strings.Cut(cmd.CommandPath(), " ")
	kept, _ := cmd.Flags().GetBool(KeepRunning) // most commands lack the flag
	return kept || slices.Contains(longRunning, path)
}

// accompany follows a command's files, and handles SIGHUP for it, until unhook is called.
//
// SIGHUP has two meanings: the terminal was closed, or a service should read its files again. It ends a short command
// gracefully, like an interrupt. A long-running one continues, unless its terminal has just closed.
// No command ends if it was started to outlive its terminal (nohup).
func (a *App) accompany(cmd *cobra.Command) {
	a.Files.OnChange(func(what string, err error) {
		if err != nil {
			a.Note("warning: can't use the new %s, so the old one stays in use: %s", what, Visible(PlainText(err)))
			if hint := nodeuser.PermissionHint(err); hint != "" {
				a.Note("  %s", Visible(hint))
			}
		} else {
			a.Note("now using the new %s", what)
		}
	})
	long := LongRunning(cmd)
	ignored := signal.Ignored(syscall.SIGHUP)
	foreground := long && !ignored && hasTerminal()
	hangups := make(chan os.Signal, 1)
	if long || !ignored { // the child of exec must inherit nohup
		signal.Notify(hangups, syscall.SIGHUP)
	}
	ctx, end := context.WithCancel(cmd.Context())
	cmd.SetContext(ctx)
	// A command that was interrupted may still make calls, such as the report of exec.
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	wg.Go(func() { a.Files.Run(running) })
	wg.Go(func() {
		if long {
			answerHangups(running, hangups, foreground, hasTerminal, end, func() { wg.Go(func() { a.Files.Check(running) }) })
		} else if wait.On(running, hangups) {
			end()
		}
	})
	a.unhook = func() {
		stop()
		wg.Wait()
		end()
		signal.Stop(hangups)
	}
}

// A SIGHUP belongs to the closing of a terminal if it comes at most hangupBefore earlier, or hangupAfter later. A shell
// passes the signal on before its own end closes the terminal. The kernel sends it only once the shell has ended.
const hangupBefore, hangupAfter = 2 * time.Second, 5 * time.Second

// answerHangups calls end or reread for each signal, until ctx ends. attached is set if the command ends with its
// terminal. A job that loses its terminal without a signal, as after `exonode serve & exit`, becomes a service.
func answerHangups(ctx context.Context, hangups <-chan os.Signal, attached bool, terminal func() bool, end, reread func()) {
	var signalled, lost time.Time
	for {
		var look <-chan time.Time
		if attached {
			look = time.After(time.Second)
		}
		select {
		case <-ctx.Done():
			return
		case <-hangups:
			signalled = time.Now()
			if attached && !terminal() {
				end()
			} else {
				reread()
			}
		case <-look:
			switch {
			case terminal():
			case time.Since(signalled) <= hangupBefore:
				end()
			case lost.IsZero():
				lost = time.Now()
			case time.Since(lost) >= hangupAfter:
				attached = false
			}
		}
	}
}

// hasTerminal reports whether the process has a controlling terminal. When a terminal is closed,
// the kernel removes it before it sends the signal.
func hasTerminal() bool {
	f, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return false
	}
	_ = f.Close()
	return true
}
