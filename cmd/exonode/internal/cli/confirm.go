package cli

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// YesFlag adds --yes, for Confirm.
func YesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVar(yes, "yes", false, "skip the confirmation")
}

// Confirm asks before something that can't be undone. Without a terminal, --yes is required.
func (a *App) Confirm(yes bool, format string, args ...any) error {
	if yes {
		return nil
	}
	if !IsTerminal(a.Stdin) {
		return Misuse(CodeUsage, "standard input is not a terminal: confirm with --yes", fmt.Errorf(format, args...))
	}
	fmt.Fprintf(a.Stderr, format+" [y/N] ", args...)
	answer, err := bufio.NewReader(a.Stdin).ReadString('\n')
	if err != nil && answer == "" {
		return fmt.Errorf("read the answer: %w", err)
	}
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return nil
	}
	a.Note("nothing was done")
	return ErrSilent
}

// Permanent ends the description of each flag whose text can never be erased.
const Permanent = "; the chain keeps it for ever, so leave out personal data"

// MissingReason is the error for a command that needs --reason.
func MissingReason() error {
	return Usagef("--reason is missing: the chain records it for ever, so leave out personal data")
}

// ReasonFlag adds --reason.
func ReasonFlag(cmd *cobra.Command, reason *string) {
	cmd.Flags().StringVar(reason, "reason", "", "reason, for the record"+Permanent)
}

// RequireReason adds --reason, and refuses to run the command without it.
func RequireReason(cmd *cobra.Command, reason *string) {
	ReasonFlag(cmd, reason)
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if *reason == "" {
			return MissingReason()
		}
		return nil
	}
}
