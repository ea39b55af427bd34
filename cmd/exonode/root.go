package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/plural"
)

// app is one run of the program: its streams, and the flags that every command
// shares.
type app struct {
	stdin          io.Reader
	stdout, stderr io.Writer

	configFile string
	output     string // "text" or "json"
	addrs      []string
	tlsCA      string
	tokenFile  string
	clientCert string
	clientKey  string
	timeout    time.Duration
	caller     caller

	// started is set once the command line is parsed. Errors before that are usage errors.
	started bool
	// unhook, if not nil, undoes the command's signal handling.
	unhook func()
}

func (a *app) command() *cobra.Command {
	root := &cobra.Command{
		Use:   "exonode",
		Short: "A tamper-evident audit ledger that runs as a cluster",
		Long: `Exonode is a tamper-evident audit ledger that runs as a Raft cluster.

Start a local cluster with "exonode dev", submit an event with "exonode submit", and
verify the chain with "exonode verify".

Settings, such as --addr, can also come from the environment (EXONODE_ADDR) or from a
YAML file (addr: ...). Options of one command, such as --kind of submit, can't be set
there. Flags override the environment, which overrides the file.

Exit status: 0 success; 1 failure, or a failed check; 2 invalid command line or
configuration; 3 a node's store failed; 4 partial success: some nodes are missing
or not done (backup, redact, status, debug), or there are warnings (check).`,
		SilenceUsage:  true,
		SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, args []string) error {
			if err := settle(cmd, a.configFile); err != nil {
				return err
			}
			if err := checkSecrets(cmd, args); err != nil {
				return err
			}
			if _, csv := cmd.Annotations[printsCSV]; a.output != "text" && a.output != "json" && (a.output != "csv" || !csv) {
				return usagef("--output is %q: choose text or json; list and tail also have csv", a.output)
			}
			if a.timeout <= 0 {
				return usagef("--timeout is %v: want more than 0", a.timeout)
			}
			a.started = true
			if cmd.Name() != "serve" { // serve has a log, and handles SIGHUP itself
				a.endOnHangup(cmd)
			}
			if cmd.Flags().Lookup("peer-listen") == nil { // serve and check report these themselves
				for _, w := range openSecrets(cmd) {
					a.note("warning: %s", w)
				}
			}
			return nil
		},
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if bad, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
			err = badValue("--"+bad.GetFlag().Name, bad.GetFlag(), bad.GetValue(), err)
		}
		return misuse(codeUsage, seeHelp(cmd), err)
	})
	root.Version = version()
	root.SetVersionTemplate(versionText() + "\n")
	flags := root.PersistentFlags()
	flags.StringVar(&a.configFile, "config", "", "YAML `file` with settings, named like the flags")
	flags.StringVarP(&a.output, "output", "o", "text", "output `format`: text or json; csv for list and tail")
	flags.StringSliceVar(&a.addrs, "addr", []string{"127.0.0.1:7482"}, "API `addresses` of the cluster's nodes, separated by commas")
	flags.StringVar(&a.tlsCA, "tls-ca", "", "`file` with the CA certificates (PEM) for the API; enables TLS")
	flags.StringVar(&a.tokenFile, "token-file", "", "`file` with the API token; without it, EXONODE_TOKEN can hold the token")
	flags.StringVar(&a.clientCert, "client-cert", "", "client certificate `file` (PEM), used if there is no token; enables TLS")
	flags.StringVar(&a.clientKey, "client-key", "", "private key `file` (PEM) of --client-cert")
	flags.DurationVar(&a.timeout, "timeout", 30*time.Second, "time limit for a request, including retries")
	settings(flags)
	for _, g := range []struct {
		id, title string
		commands  []*cobra.Command
	}{
		{"nodes", "Nodes:", []*cobra.Command{a.initCommand(), a.checkCommand(), a.serveCommand(), a.devCommand(), a.agentCommand(), a.chaosCommand(), a.resetCommand()}},
		{"events", "Events and entries:", []*cobra.Command{
			a.submitCommand(), a.getCommand(), a.listCommand(), a.tailCommand(), a.headCommand(), a.lookupCommand(), a.catalogCommand(),
			a.redactCommand(), a.holdCommand(),
		}},
		{"governance", "Governance:", []*cobra.Command{
			a.execCommand(), a.requestCommand(), a.vetoCommand(), a.permitCommand(), a.reviewCommand(),
			a.policyCommand(), a.principalCommand(), a.grantCommand(), a.tokenCommand(), a.keyCommand(),
			a.loginCommand(), a.logoutCommand(),
		}},
		{"audit", "Audit:", []*cobra.Command{a.verifyCommand(), a.exportCommand(), a.checkpointCommand(), a.receiptCommand(), a.trustCommand(), a.monitorCommand(), a.evidenceCommand(), a.anchorCommand(), a.auditCommand(), a.benchCommand()}},
		{"cluster", "Cluster:", []*cobra.Command{a.statusCommand(), a.uiCommand(), a.debugCommand(), a.clusterCommand(), a.backupCommand(), a.restoreBackupCommand()}},
	} {
		root.AddGroup(&cobra.Group{ID: g.id, Title: g.title})
		for _, c := range g.commands {
			c.GroupID = g.id
			root.AddCommand(c)
		}
	}
	root.AddCommand(a.versionCommand())
	root.InitDefaultCompletionCmd()
	if completion, _, err := root.Find([]string{"completion"}); err == nil {
		for _, shell := range completion.Commands() {
			settings(shell.Flags())
		}
	}
	refuseUnknown(root)
	explainArgs(root)
	return root
}

// group returns a command that only has subcommands.
func group(use, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short}
	cmd.AddCommand(commands...)
	return cmd
}

// seeHelp returns the hint for an invalid command line.
func seeHelp(cmd *cobra.Command) string { return "see `" + cmd.CommandPath() + " --help`" }

// checkSecrets refuses a command line that contains a token or private key, before anything is
// sent. Nodes check the events of submit, except their payloads.
func checkSecrets(cmd *cobra.Command, args []string) error {
	given, flags := slices.Clone(args), cmd.Flags()
	if cmd.Name() == "submit" {
		flags = cmd.InheritedFlags()
	}
	flags.VisitAll(func(f *pflag.Flag) { given = append(given, f.Value.String()) })
	if f := flags.Lookup("token-file"); f != nil && api.CheckSecrets(f.Value.String()) != nil {
		return misuse("", "", &api.Error{
			Code: api.BadField, Message: "--token-file or EXONODE_TOKEN_FILE is a token, but must name a file",
			Hint: "put the token itself into EXONODE_TOKEN",
		})
	}
	for _, text := range given {
		if err := api.CheckSecrets(text); err != nil {
			return misuse("", "", err)
		}
	}
	return nil
}

// badValue says which values a flag accepts. It replaces errors that only Go programmers
// understand.
func badValue(name string, f *pflag.Flag, value string, err error) error {
	want := map[string]string{
		"int": "a whole number", "int64": "a whole number", "uint": "a whole number from 0", "uint64": "a whole number from 0",
		"uintSlice": "whole numbers from 0, separated by commas", "intSlice": "whole numbers, separated by commas",
		"duration": "a duration, such as 30s or 2m", "bool": "true or false",
	}[f.Value.Type()]
	if want == "" {
		return err
	}
	return fmt.Errorf("%s is %q: want %s", name, value, want)
}

// noArgs refuses arguments for a command that takes none.
func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	hint := seeHelp(cmd)
	if cmd.Flags().Lookup("file") != nil {
		hint = fmt.Sprintf("to name a file, use `%s --file %s`", cmd.CommandPath(), quoted(args[:1]))
	}
	return misuse(codeUsage, hint, fmt.Errorf("%s takes no arguments, but %q is given", cmd.CommandPath(), args[0]))
}

// exclusive refuses a command line with more than one of the flags.
func exclusive(cmd *cobra.Command, flags ...string) {
	cmd.MarkFlagsMutuallyExclusive(flags...) // for completion; its own error says less, and comes later
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		var set []string
		for _, f := range flags {
			if cmd.Flags().Changed(f) {
				set = append(set, "--"+f)
			}
		}
		if len(set) > 1 {
			return misuse(codeUsage, seeHelp(cmd), fmt.Errorf("%s cannot be combined: use only one of them", strings.Join(set, " and ")))
		}
		return nil
	}
}

// explainArgs makes commands name their usage if they get too few or too many arguments.
func explainArgs(cmd *cobra.Command) {
	for _, c := range cmd.Commands() {
		if check := c.Args; check != nil {
			c.Args = func(c *cobra.Command, args []string) error {
				err := check(c, args)
				if err == nil || is[*failure](err) {
					return err
				}
				return misuse(codeUsage, seeHelp(c), fmt.Errorf("%s given, want `%s`", plural.Of(len(args), "argument"), c.UseLine()))
			}
		}
		explainArgs(c)
	}
}

// refuseUnknown makes parent commands refuse unknown subcommands. Cobra would print the help
// and succeed.
func refuseUnknown(cmd *cobra.Command) {
	for _, c := range cmd.Commands() {
		if c.HasSubCommands() && !c.Runnable() {
			c.Args = cobra.ArbitraryArgs
			c.SuggestionsMinimumDistance = 2 // cobra's own default, which it only sets for the root
			c.RunE = func(c *cobra.Command, args []string) error {
				if len(args) == 0 {
					return c.Help()
				}
				return misuse(codeUsage, instead(c, c.SuggestionsFor(args[0])), fmt.Errorf("%s has no command %q", c.CommandPath(), args[0]))
			}
		}
		refuseUnknown(c)
	}
}

// instead returns a hint for an unknown subcommand of parent.
func instead(parent *cobra.Command, similar []string) string {
	if len(similar) == 0 {
		return seeHelp(parent)
	}
	for i, name := range similar {
		similar[i] = fmt.Sprintf("`%s %s`", parent.CommandPath(), name)
	}
	return "did you mean " + strings.Join(similar, " or ") + "?"
}
