// Package cli holds what all commands of exonode share: the root command, settings, the connection to a
// cluster, output and errors. The packages below it have the commands, grouped as in `exonode help commands`.
//
// A command parses flags, calls a package and prints the result. Logic that can be tested without a
// command line belongs in a package of its own.
package cli

import (
	"errors"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/cmd/exonode/internal/nodeuser"
	"github.com/exonode/exonode/cmd/internal/proxyflag"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/node"
)

// App is one run of the program: the flags that every command shares, and the connection and files that follow from them.
type App struct {
	// Printer has the output streams. The flag --output sets its format.
	Printer
	Stdin io.Reader
	// Version and Build name the release and the commit of the program.
	Version, Build string
	Groups         []Group
	// NewNode, if not nil, replaces node.New in serve. A test uses it to set the node's clock.
	NewNode func(node.Config) (*node.Node, error)

	// The shared flags set these fields.
	ConfigFile string
	Addrs      []string
	TLSCA      string
	TokenFile  string
	ClientCert string
	ClientKey  string
	Proxy      proxyflag.Value
	Timeout    time.Duration
	Caller     caller

	// Files has the credentials and policies that the command has read. They are read again while it runs.
	Files reread.Set
	// Locations is the verdict on the places to which the command writes.
	Locations Locations

	// interrupted is closed when the context of Run ends.
	interrupted <-chan struct{}
	// started is set once the command line is parsed. Errors before that are usage errors.
	started bool
	// rules is the rules version in force at the node whose chain the command reads, or 0.
	rules uint64
	// unhook, if not nil, ends what accompany has started.
	unhook func()
	// beside has the places of nodes in which the command may write.
	beside []nodeuser.Place
}

// Now returns the time by which certificates, tokens and backups age. A test replaces it through Files.Now.
func (a *App) Now() time.Time { return a.Files.Time() }

// Group is a section of `exonode help commands`.
type Group struct {
	Title    string
	Commands func(*App) []*cobra.Command
}

// Root returns the root command, with the commands of all groups.
func (a *App) Root() *cobra.Command {
	root := &cobra.Command{
		Use:   "exonode",
		Short: "A tamper-evident audit ledger that runs as a cluster",
		Long: `Exonode is a tamper-evident audit ledger that runs as a Raft cluster.
To try it, run "exonode dev".`,
		SilenceUsage:  true,
		SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			a.flags = newFlagNames(cmd)
			if err := settle(cmd, a.ConfigFile); err != nil {
				return err
			}
			if err := a.checkValues(cmd, args); err != nil {
				return err
			}
			a.Locations = checkLocations(cmd, args)
			if a.Locations.Refusal != nil && cmd.CommandPath() != "exonode check" { // which reports it as a finding
				return a.Locations.Refusal
			}
			a.started = true
			a.accompany(cmd)
			a.noteDataDir(cmd)
			if cmd.Flags().Lookup("peer-listen") == nil { // serve and check report these themselves
				for _, w := range append(OpenSecrets(cmd), a.Locations.Warnings...) {
					a.Note("warning: %s", w)
				}
			}
			return nil
		},
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if commented := refuseComment(cmd.Flags().Args()); commented != nil { // the arguments before the invalid flag
			return commented
		}
		if bad, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
			err = badValue("--"+bad.GetFlag().Name, bad.GetFlag(), bad.GetValue(), err)
		}
		return Misuse(CodeUsage, flagHint(cmd, err), a.Proxy.Conceal(err))
	})
	root.Version = a.Version
	root.SetVersionTemplate(a.versionText() + "\n")
	flags := root.PersistentFlags()
	flags.StringVar(&a.ConfigFile, "config", "", "YAML `file` with settings; its keys are the names of flags")
	flags.StringVarP(&a.Output, "output", "o", "text", "output `format`: text or json; list and tail also have csv")
	flags.StringSliceVar(&a.Addrs, "addr", []string{"127.0.0.1:7482"}, "API `addresses` of the cluster's nodes, separated by commas")
	flags.StringVar(&a.TLSCA, "tls-ca", "", "`file` with the CA certificates (PEM) for the API; enables TLS")
	flags.StringVar(&a.TokenFile, "token-file", "", "`file` with the API token; you can also put the token itself in EXONODE_TOKEN")
	flags.StringVar(&a.ClientCert, "client-cert", "", "client certificate `file` (PEM), used if there is no token; enables TLS")
	flags.StringVar(&a.ClientKey, "client-key", "", "private key `file` (PEM) of --client-cert")
	flags.Var(&a.Proxy, "proxy", proxyflag.Usage)
	flags.DurationVar(&a.Timeout, "timeout", 30*time.Second, "time limit for a request, including retries")
	MarkSettings(flags)
	a.networkHint = a.Proxy.Hint
	for _, g := range a.Groups {
		root.AddGroup(&cobra.Group{ID: g.Title, Title: g.Title + ":"})
		for _, c := range g.Commands(a) {
			c.GroupID = g.Title
			root.AddCommand(c)
		}
	}
	root.AddCommand(a.versionCommand())
	root.InitDefaultCompletionCmd()
	if completion, _, err := root.Find([]string{"completion"}); err == nil {
		for _, shell := range completion.Commands() {
			MarkSettings(shell.Flags())
		}
	}
	refuseUnknown(root)
	explainArgs(root)
	widenFlags(root)
	addHelp(root)
	return root
}

// checkValues applies the rules that the flags and arguments of all commands must meet.
func (a *App) checkValues(cmd *cobra.Command, args []string) error {
	if err := checkSecrets(cmd, args); err != nil {
		return err
	}
	if err := refuseEmpty(cmd, args); err != nil {
		return err
	}
	if _, csv := cmd.Annotations[PrintsCSV]; a.Output != "text" && a.Output != "json" && (a.Output != "csv" || !csv) {
		return Usagef("--output is %q: choose text or json; list and tail also have csv", a.Output)
	}
	if a.Timeout <= 0 {
		return Usagef("--timeout is %v: want more than 0", a.Timeout)
	}
	return nil
}

// Parent returns a command that only has subcommands.
func Parent(use, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short}
	cmd.AddCommand(commands...)
	return cmd
}
