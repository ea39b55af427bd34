package main

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

func yesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVar(yes, "yes", false, "skip the confirmation")
}

// confirm asks before something that can't be undone. Without a terminal, --yes is required.
func (a *app) confirm(yes bool, format string, args ...any) error {
	if yes {
		return nil
	}
	if !terminal(a.stdin) {
		return misuse(codeUsage, "standard input is not a terminal: confirm with --yes", fmt.Errorf(format, args...))
	}
	fmt.Fprintf(a.stderr, format+" [y/N] ", args...)
	answer, err := bufio.NewReader(a.stdin).ReadString('\n')
	if err != nil && answer == "" {
		return fmt.Errorf("read the answer: %w", err)
	}
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return nil
	}
	a.note("nothing was done")
	return errSilent
}

// reasonFlag adds --reason.
func reasonFlag(cmd *cobra.Command, reason *string) {
	cmd.Flags().StringVar(reason, "reason", "", "reason, for the record")
}

// requireReason adds --reason, and refuses to run the command without it.
func requireReason(cmd *cobra.Command, reason *string) {
	reasonFlag(cmd, reason)
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if *reason == "" {
			return usagef("--reason is missing: the chain records it")
		}
		return nil
	}
}
