package main

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/exonode/exonode/cmd/exoguard/internal/hook"
)

func init() {
	commands["hook"] = command{"hook HOST", "Check a tool call of an agent program, or record its outcome",
		func(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
			// A hook that a signal kills has no exit status, and hosts then run the tool. So the handler stays
			// until the process ends.
			ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
			signal.Ignore(syscall.SIGPIPE)
			return hook.Run(ctx, args, stdin, stdout, stderr)
		}}
	commands["install"] = command{"install HOST", "Add the hook to the settings of claude-code, codex, gemini or cursor",
		func(args []string, _ io.Reader, stdout, stderr io.Writer) int {
			ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			return hook.Install(ctx, args, stdout, stderr)
		}}
}
