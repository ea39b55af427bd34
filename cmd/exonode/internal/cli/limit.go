package cli

import (
	"io"
	"strconv"

	"github.com/spf13/cobra"
)

// screenRows is the number of rows after which a listing stops on a terminal.
const screenRows = 100

// DefaultLimit returns the number of rows after which a listing to a stream stops, or 0 for all. Only a terminal has a limit: the
// reader of a file or a pipe can't tell that rows are missing.
func DefaultLimit(stream io.Writer) uint64 {
	if IsTerminal(stream) {
		return screenRows
	}
	return 0
}

// LimitFlag is --limit, for a command that lists things.
type LimitFlag struct {
	cmd  *cobra.Command
	rows uint64
}

// Register adds the flag to a command. things is the plural of what the command lists.
func (f *LimitFlag) Register(cmd *cobra.Command, things string) {
	f.cmd = cmd
	usage := "maximum `number` of " + things + "; 0 for all (default: " + strconv.Itoa(screenRows) + " on a terminal, and all in a file or a pipe)"
	cmd.Flags().Uint64Var(&f.rows, "limit", 0, usage)
}

// Rows returns the number of rows after which the listing to a stream stops, or 0 for all.
func (f *LimitFlag) Rows(stream io.Writer) uint64 {
	if f.cmd.Flags().Changed("limit") {
		return f.rows
	}
	return DefaultLimit(stream)
}
