package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/exonode/exonode/api"
)

// Run executes one command line and returns the exit status.
func (a *App) Run(ctx context.Context, args []string) int {
	a.begin(args)
	a.interrupted = ctx.Done()
	root := a.Root()
	root.SetArgs(keepOffsets(root, args))
	root.SetIn(a.Stdin)
	root.SetOut(a.Stdout)
	root.SetErr(a.Stderr)
	cmd, err := root.ExecuteContextC(ctx)
	if a.unhook != nil {
		a.unhook()
	}
	a.settleBeside()
	if err == nil || a.queued(err) {
		return ExitOK
	}
	if !a.started && wantsJSON(args) {
		a.Output = "json"
	}
	if !a.started && !Is[*Failure](err) {
		text, similar, _ := strings.Cut(err.Error(), "\n\nDid you mean this?\n") // added by cobra
		err = Misuse(CodeUsage, instead(root, strings.Fields(similar)), errors.New(text))
	}
	if errors.Is(err, context.Canceled) && CodeOf(err) == string(CodeFile) { // nothing is wrong with the file
		err = context.Canceled
	}
	err = a.ExplainSort(cmd, a.explainRules(err))
	if text := a.Explain(err); text != "" {
		fmt.Fprintln(a.Stderr, text)
	}
	return ExitStatus(err)
}

// wantsJSON reports whether an invalid command line asks for JSON, so that its caller gets the
// error in JSON, too.
func wantsJSON(args []string) bool {
	if os.Getenv(EnvName("output")) == "json" {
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

// queued reports an event that a relay has accepted but not yet delivered. It returns false for other
// errors.
func (pr *Printer) queued(err error) bool {
	if api.CodeOf(err) != api.Queued {
		return false
	}
	if pr.Output == "json" {
		err = pr.EmitLine(map[string]string{"outcome": "queued"})
	} else {
		_, err = fmt.Fprintln(pr.Stdout, "queued by the relay: on disk, and delivered later; not in the chain yet")
	}
	return err == nil
}
