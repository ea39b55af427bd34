package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/faults"
)

// exitInconclusive is the exit status of a test that proved nothing, like that of an incomplete audit.
const exitInconclusive = cli.ExitIncomplete

type chaosTestFlags struct {
	chaosRunFlags
	lab                   labFlags
	scenario, expect      string
	wait                  time.Duration
	stop, unique, restart bool
}

func chaosTestCommand(a *cli.App) *cobra.Command {
	f := chaosTestFlags{chaosRunFlags: chaosRunFlags{environment: "development"}}
	cmd := &cobra.Command{
		Use:   "test [flags] -- COMMAND [ARG...]",
		Short: "Run your own program against a cluster with faults, and check its events",
		Long: `Start a cluster, and run your program against it while a scenario injects faults. The
program finds the nodes' addresses in EXONODE_ADDR, and may use any protocol. Its output
goes to standard error.

The default scenario loses and delays answers, refuses requests with 503 and 429, lets
connections hang, and kills the leader. With --restart, it also kills your program.

The test fails if your program records an event twice by retrying with a new ID, or drops
an event that it should have sent again. The lab can't see an event that never reached a
node, so list the IDs that must arrive with --expect. Your program must keep working until
it has met most of the faults. See docs/apps/test-your-program.md.

Exit status:
- 0: The test passed.
- 1: A check failed, or the program did.
- 2: The test did not start.
- 5: The test proved nothing, for example because the program ended too early.`,
		Example: `  exonode chaos test -- python3 shop.py
  exonode chaos test --restart --expect ids.txt -- python3 shop.py
  exonode chaos test --scenario leader --seed 7 -o json -- ./import-orders orders.csv
  exonode chaos test --stop --port 7482 -- ./my-service`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Usagef("no command to test: put it after --, as in `exonode chaos test -- python3 shop.py`")
			}
			if cmd.ArgsLenAtDash() < 0 && slices.Contains(args, "--") && slices.Contains(chaos.Scenarios(), args[0]) {
				return cli.Usagef("%s is a scenario, not a command: use --scenario %[1]s", args[0])
			}
			if f.wait <= 0 {
				return cli.Usagef("--wait is %v: want more than 0, such as 2m", f.wait)
			}
			if cmd.Flags().Changed("expect") {
				if err := checkExpectFile(f.expect); err != nil {
					return err
				}
			}
			if err := f.validate(cmd); err != nil {
				return err
			}
			return chaosTest(cmd.Context(), a, &f, args)
		},
	}
	flags := cmd.Flags()
	flags.SetInterspersed(false) // later flags are the command's
	flags.StringVar(&f.scenario, "scenario", "app", "built-in scenario, or a scenario `file`")
	flags.DurationVar(&f.duration, "duration", 0, "how long to inject faults (default: as the scenario says)")
	flags.IntVarP(&f.nodes, "nodes", "n", 0, "number of nodes (default: as the scenario says)")
	flags.Uint64Var(&f.seed, "seed", 0, "seed for random faults; 0 chooses one")
	flags.DurationVar(&f.wait, "wait", 2*time.Minute, "how long to wait for the program's first event, and for its end after the scenario")
	flags.BoolVar(&f.stop, "stop", false, "stop the program after the scenario; use this for a service that never exits")
	flags.BoolVar(&f.restart, "restart", false, "let the scenario kill the program with SIGKILL, and start it again")
	flags.StringVar(&f.expect, "expect", "", "`file` with the IDs that must be in the chain, one per line; it is read after the program has ended")
	flags.BoolVar(&f.unique, "unique", false, "fail for all equal events under different IDs, even if each was acknowledged")
	// This replaces the shared flag, whose default is the directory of the user's lab.
	flags.StringVar(&f.dir, "dir", "", "`directory` for the cluster's files, which is emptied first (default: a temporary one, kept only if a check fails)")
	f.lab.register(flags)
	return cmd
}

// checkExpectFile reports a mistake in --expect before the test has taken any time. The file needn't exist yet, since
// the program may write it.
func checkExpectFile(path string) error {
	if path == "" {
		return cli.Usagef("--expect is empty: name a file with one ID per line")
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
	case info.IsDir():
		return cli.Usagef("--expect %s is a directory: name a file with one ID per line", path)
	case info.Mode().IsRegular(): // opening a pipe would disturb its writer
		var file *os.File
		if file, err = os.Open(path); err == nil {
			return file.Close()
		}
	}
	if err != nil {
		return cli.Misuse(cli.CodeUsage, "name a readable file with one ID per line", fmt.Errorf("--expect: %w", err))
	}
	return nil
}

func chaosTest(ctx context.Context, a *cli.App, f *chaosTestFlags, args []string) (err error) {
	seed := f.chosenSeed()
	name, s, err := chaosScenario(a, &f.chaosRunFlags, []string{f.scenario}, seed)
	if err != nil {
		return err
	}
	if _, err := exec.LookPath(args[0]); err != nil {
		return cli.Misuse(cli.CodeUsage, "name a program in PATH, or give its path, such as ./shop; for a line of shell, use sh -c '...'", err)
	}
	cfg := lab.Config{Nodes: s.Nodes, Args: s.Args, Archive: s.Archives(), Principals: true}
	if _, err := configureLab(a, &cfg, &f.lab); err != nil {
		return err
	}
	var leave func(held bool) error
	if cfg.Dir, leave, err = runDir(&a.Printer, f.dir); err != nil {
		return err
	}
	keep := false
	defer func() { err = cmp.Or(err, leave(!keep)) }()
	cfg.NodeArgs = func(n lab.Node) []string { return chaos.JournalArgs(cfg.Dir, n) }
	l, err := newLab(ctx, cfg)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, l.Close()) }()

	fmt.Fprintf(a.Stderr, "%s; seed %d\n", cmp.Or(s.Title, name), seed)
	test := chaos.AppTest{
		Scenario: s, Seed: seed, Command: programFor(&a.Printer, l, args), Wait: f.wait, Stop: f.stop, Restart: f.restart, Expect: f.expect,
		Enough: ctx.Done(), Progress: progressOf(&a.Printer),
	}
	checking, stop := secondWord(ctx)
	defer stop()
	result, err := test.Run(checking, l)
	if err != nil {
		keep = ctx.Err() == nil
		return err
	}
	v := judgeApp(result, f)
	v.Scenario = name
	v.Seed = seed
	keep = v.needsEvidence
	if err := a.Show(v, v.print); err != nil {
		return err
	}
	switch v.Result {
	case appFailed:
		return cli.ErrSilent
	case appInterrupted:
		return context.Canceled
	case appInconclusive:
		return cli.WithStatus(exitInconclusive, cli.ErrSilent)
	}
	return nil
}

// programFor returns a command whose environment connects it to a lab.
func programFor(pr *cli.Printer, l *lab.Lab, args []string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = os.Environ()
	for _, v := range labEnv(l.Access(), l.Addrs()) {
		cmd.Env = slices.DeleteFunc(cmd.Env, func(set string) bool { return strings.HasPrefix(set, v[0]+"=") })
		if v[1] != "" {
			cmd.Env = append(cmd.Env, v[0]+"="+v[1])
		}
	}
	cmd.Stdout = cli.Unguarded(pr.Stderr) // standard output is for the report
	cmd.Stderr = cli.Unguarded(pr.Stderr)
	if !cli.IsTerminal(os.Stdin) { // reading a terminal would suspend a process outside its foreground group
		cmd.Stdin = os.Stdin
	}
	return cmd
}

// keepJournal makes a node note the application's events in a file, unless path is "". The file stays open
// until the process ends.
func keepJournal(path string, set *faults.Set) error {
	if path == "" {
		return nil
	}
	if set == nil {
		return errors.New("--chaos-journal requires --chaos")
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("open the lab's journal: %w", err)
	}
	set.KeepJournal(file)
	return nil
}
