// Command exonode runs, uses and checks an Exonode cluster: one binary for
// nodes, operators and auditors. It turns flags, environment and a config file
// into the configuration of other packages, and their results into text or
// JSON; it holds no logic of its own.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// Exit statuses.
const (
	exitOK      = 0
	exitFailure = 1 // the command failed, or what it checked is wrong
	exitUsage   = 2 // the command line or the configuration is wrong
	exitFatal   = 3 // a node's store failed: the process ended at once
	exitPending = 4 // done or working, but not on every node
)

// run executes one command line and returns the exit status.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	a := &app{stdin: stdin, stdout: stdout, stderr: stderr}
	root := a.command()
	root.SetArgs(keepOffsets(root, args))
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	err := root.ExecuteContext(ctx)
	if a.unhook != nil {
		a.unhook()
	}
	if err == nil || a.queued(err) {
		return exitOK
	}
	if !a.started && wantsJSON(args) {
		a.output = "json"
	}
	if !a.started && !is[*failure](err) {
		text, similar, _ := strings.Cut(err.Error(), "\n\nDid you mean this?\n") // added by cobra
		err = misuse(codeUsage, instead(root, strings.Fields(similar)), errors.New(text))
	}
	if text := a.explain(err); text != "" {
		fmt.Fprintln(stderr, text)
	}
	return exitStatus(err)
}

// wantsJSON reports whether an invalid command line asks for JSON, so that its caller gets the
// error in JSON, too.
func wantsJSON(args []string) bool {
	if os.Getenv(envName("output")) == "json" {
		return true
	}
	for i, a := range args {
		switch {
		case a == "--output=json", a == "-ojson", a == "-o=json":
			return true
		case (a == "-o" || a == "--output") && i+1 < len(args) && args[i+1] == "json":
			return true
		}
	}
	return false
}
