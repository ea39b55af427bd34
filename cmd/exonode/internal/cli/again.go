package cli

import (
	"cmp"
	"io"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Again returns the App that a running command would have if it started now, with the same command line and environment.
// register defines the command's own flags, which then get their values in the same way. The App prints nothing. It is
// usable even with an error, which may wrap reread.ErrPipe.
func (a *App) Again(running *cobra.Command, register func(*cobra.Command)) (*App, error) {
	cmd := &cobra.Command{Use: running.Use}
	register(cmd)
	next := &App{
		Printer: Printer{Stdout: io.Discard, Stderr: io.Discard},
		Groups:  []Group{{Commands: func(*App) []*cobra.Command { return []*cobra.Command{cmd} }}},
	}
	next.Files.Now = a.Files.Now
	next.Files.Again = true
	cmd.Flags().AddFlagSet(next.Root().PersistentFlags())
	cmd.SetErr(io.Discard)
	running.Flags().Visit(func(f *pflag.Flag) { // it skips what settle has set
		if again := cmd.Flags().Lookup(f.Name); again != nil {
			copyFlag(again, f)
		}
	})
	if err := next.Files.RefusePipes(cmp.Or(next.ConfigFile, os.Getenv(EnvName("config")))); err != nil {
		return next, err
	}
	if err := settleAmong(running.Root(), cmd, next.ConfigFile); err != nil {
		return next, err
	}
	return next, next.checkValues(cmd, nil)
}

// copyFlag ignores errors, since the value was valid on the command line.
func copyFlag(to, from *pflag.Flag) {
	to.Changed = true
	source, fromList := from.Value.(pflag.SliceValue)
	if list, toList := to.Value.(pflag.SliceValue); fromList && toList {
		_ = list.Replace(source.GetSlice())
	} else {
		_ = to.Value.Set(from.Value.String())
	}
}
