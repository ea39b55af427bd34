package nodes

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/check"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/chaos/report"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/text/plural"
)

type chaosRunFlags struct {
	duration    time.Duration
	nodes       int
	seed        uint64
	faults      []string
	report      string
	environment string
	dir         string
	against     bool
}

func chaosRunCommand(a *cli.App) *cobra.Command {
	var f chaosRunFlags
	cmd := &cobra.Command{
		Use:   "run [SCENARIO]",
		Short: "Run a scenario under load, and check the cluster",
		Long: `Start a cluster, run many clients against it, and inject the faults of a scenario. At the
end, the command heals everything. It then compares the answers that the clients got with
the entries on every node.

SCENARIO is a file, or a name from "exonode chaos scenarios". Without it, the command
injects random faults of all kinds.

With --against, the command tests the cluster at --addr, and injects no faults. Its events
stay in that cluster, in the workspace chaos.

Press Ctrl-C to stop the clients early. Press it again to skip the checks too.

The lab measures what each fault does. A fault that touched nothing isn't counted.

Exit status:
- 0: All checks passed.
- 1: A check or the run failed, or a measurement contradicted a fault.
- 2: The run did not start.
- 5: The run proved nothing, since none of its faults had an effect.`,
		Example: `  exonode chaos run partitions --seed 7
  exonode chaos run --duration 3m --nodes 5 --faults partition,kill,pause
  exonode chaos run calm --against --addr n1.example:7482,n2.example:7482`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.validate(cmd); err != nil {
				return err
			}
			return chaosRun(cmd.Context(), a, &f, args)
		},
	}
	flags := cmd.Flags()
	flags.DurationVar(&f.duration, "duration", 0, "how long to inject faults (default: as the scenario says)")
	flags.IntVarP(&f.nodes, "nodes", "n", 0, "number of nodes (default: as the scenario says)")
	flags.Uint64Var(&f.seed, "seed", 0, "seed for random faults; 0 chooses one")
	flags.StringSliceVar(&f.faults, "faults", nil, "`kinds` of random faults, separated by commas: "+strings.Join(chaos.FaultKinds(), ", "))
	flags.StringVar(&f.report, "report", "chaos-report.html", "report `file`, as JSON if its name ends in .json")
	// This replaces the shared flag, whose default is the directory of the user's lab.
	flags.StringVar(&f.dir, "dir", "", "`directory` for the cluster's files, which is emptied first (default: a temporary one, kept only if the run fails)")
	flags.StringVar(&f.environment, "environment", "development", "built-in policy: production, staging or development")
	flags.BoolVar(&f.against, "against", false, "test the cluster at --addr, without faults")
	cli.MarkSettings(flags, "against", "duration", "environment", "faults", "nodes", "report", "seed")
	return cmd
}

func (f *chaosRunFlags) validate(cmd *cobra.Command) error {
	if cmd.Flags().Changed("duration") && f.duration <= 0 {
		return cli.Usagef("--duration is %v: want more than 0, such as 2m", f.duration)
	}
	if cmd.Flags().Changed("nodes") && (f.nodes < 1 || f.nodes > chaos.MaxNodes) {
		return cli.Usagef("--nodes is %d: want 1 to %d", f.nodes, chaos.MaxNodes)
	}
	return nil
}

// chosenSeed returns the value of --seed, or else a new seed.
func (f *chaosRunFlags) chosenSeed() uint64 {
	return cmp.Or(f.seed, 1+uint64(time.Now().UnixNano())%999_999)
}

// progressOf returns the function that prints the events of a run.
func progressOf(pr *cli.Printer) func(at time.Duration, text string) {
	return func(at time.Duration, text string) { fmt.Fprintf(pr.Stderr, "%7.1fs  %s\n", at.Seconds(), text) }
}

// chaosScenario loads the scenario that the flags name, and applies the flags to it.
func chaosScenario(a *cli.App, f *chaosRunFlags, args []string, seed uint64) (string, *chaos.Scenario, error) {
	name := "mix"
	if f.against {
		name = "calm"
	}
	if len(args) > 0 {
		name = args[0]
	}
	s, err := chaos.LoadScenario(name)
	if err != nil {
		return "", nil, cli.Usagef("%w", err)
	}
	switch {
	case f.against && len(f.faults) > 0:
		return "", nil, cli.Usagef("--against injects no faults: omit --faults, or omit --against to start a cluster for them")
	case f.against && f.dir != "":
		return "", nil, cli.Usagef("--against starts no cluster: omit --dir")
	case f.against && s.Breaks():
		return "", nil, cli.Usagef("scenario %s has faults, but --against injects none: use a scenario without steps and random, such as calm", name)
	}
	if f.nodes > 0 {
		s.Nodes = f.nodes
	}
	if len(f.faults) > 0 {
		s.SetFaults(f.faults)
	}
	breaks := s.Breaks()
	if f.duration > 0 {
		if dropped := s.SetLength(f.duration); dropped > 0 {
			fmt.Fprintf(a.Stderr, "skipping %s of the scenario after --duration %v\n", plural.Of(dropped, "step"), f.duration)
		}
	}
	if err := s.Validate(); err != nil {
		return "", nil, cli.Usagef("%w", err)
	}
	if _, _, err := firstPolicy(a, f.environment, ""); err != nil {
		return "", nil, err
	}
	if n, err := s.Faults(seed); err != nil || breaks && n == 0 {
		return "", nil, cli.Usagef("no fault happens within %v with seed %d: use a longer --duration, or the scenario calm to run without faults", s.Length, seed)
	}
	return name, s, nil
}

func chaosRun(ctx context.Context, a *cli.App, f *chaosRunFlags, args []string) (err error) {
	seed := f.chosenSeed()
	name, s, err := chaosScenario(a, f, args, seed)
	if err != nil {
		return err
	}
	if err := outfile.CheckWritable(f.report); err != nil {
		return cli.Misuse(cli.CodeFile, "choose another file with --report", fmt.Errorf("write the report: %w", err))
	}
	cfg := chaos.RunConfig{
		Scenario: s, Seed: seed, Environment: f.environment, Version: a.Version, Progress: progressOf(&a.Printer),
	}
	if f.against {
		if err := configureAgainst(ctx, a, &cfg); err != nil {
			return err
		}
		cfg.Enough = ctx.Done()
		var stop func()
		ctx, stop = secondWord(ctx)
		defer stop()
	} else {
		var leave func(held bool) error
		if cfg.Dir, leave, err = runDir(&a.Printer, f.dir); err != nil {
			return err
		}
		defer func() { err = cmp.Or(err, leave(err == nil || ctx.Err() != nil)) }()
	}
	fmt.Fprintf(a.Stderr, "%s; seed %d\n", cmp.Or(s.Title, name), seed)
	result, err := chaos.Run(ctx, cfg)
	if err != nil {
		return err
	}
	result.Command = f.repeat(&cfg, name)
	result.Verdicts, result.Pictures = check.Evaluate(result.History, result.Final, s.Limits)
	if err := writeReport(f.report, result); err != nil {
		return err
	}
	if err := a.Show(result.Verdicts, func(p *cli.Page) { printVerdicts(p, result, f.report) }); err != nil {
		return err
	}
	if result.Inconclusive() {
		return cli.WithStatus(exitInconclusive, cli.ErrSilent)
	}
	if !result.Held() {
		return fmt.Errorf("the cluster failed a check\n  see %s; repeat the run with `%s`", f.report, result.Command)
	}
	return nil
}

// runDir claims the directory for a run. If dir is "", it creates a temporary one. The caller must
// call leave at the end. leave removes a temporary directory only if the cluster held or the run was
// interrupted, because no seed reproduces the same history.
func runDir(pr *cli.Printer, dir string) (_ string, leave func(held bool) error, err error) {
	var temp *outfile.TempDir
	if dir == "" {
		if temp, err = outfile.NewTempDir("", "chaos-run"); err != nil {
			return "", nil, fmt.Errorf("create a directory for the cluster: %w", err)
		}
		dir = temp.Path
	}
	claim, err := lab.Claim(dir)
	if err != nil {
		return "", nil, cli.Misuse("", "", cmp.Or(temp.Remove(), err))
	}
	return dir, func(held bool) error {
		defer claim.Close()
		if temp != nil && held {
			return temp.Remove()
		}
		if temp != nil {
			if err := temp.Keep(); err != nil {
				return err
			}
		}
		fmt.Fprintf(pr.Stderr, "%s has the data and the logs of the nodes\n", dir)
		return nil
	}, nil
}

// repeat returns the command that repeats a run.
func (f *chaosRunFlags) repeat(cfg *chaos.RunConfig, name string) string {
	words := []string{"exonode", "chaos", "run", name, "--seed", strconv.FormatUint(cfg.Seed, 10), "--duration", cfg.Scenario.Length.String()}
	if f.against {
		words = append(words, "--against", "--addr", strings.Join(cfg.Addrs, ","))
		return cli.Quoted(append(words, cfg.VerifyArgs...))
	}
	words = append(words, "--nodes", strconv.Itoa(cfg.Scenario.Nodes), "--environment", f.environment)
	if len(f.faults) > 0 {
		words = append(words, "--faults", strings.Join(f.faults, ","))
	}
	return cli.Quoted(words)
}

// writeReport writes a complete report. If that fails, an existing file stays as it was.
func writeReport(path string, result *history.Result) error {
	write := report.HTML
	if strings.HasSuffix(path, ".json") {
		write = report.JSON
	}
	if err := outfile.Write(context.Background(), path, 0o644, func(f *os.File) error { return write(f, result) }); err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	return nil
}

// printVerdicts prints a line for each checker, followed by the problems, by what wasn't checked,
// and by the overall result.
func printVerdicts(p *cli.Page, result *history.Result, path string) {
	lines := [][]string{{"CHECK", "VERDICT", "CHECKED", "REQUIREMENT"}}
	for _, v := range result.Verdicts {
		verdict := "passed"
		if v.Inconclusive {
			verdict = "INCONCLUSIVE"
		} else if !v.OK {
			verdict = "FAILED"
		}
		lines = append(lines, []string{v.Name, verdict, strconv.Itoa(v.Checked), v.Claim})
	}
	p.Table(lines)
	for _, v := range result.Verdicts {
		for i, e := range v.Evidence {
			if i == 3 {
				p.Printf("%s: ... and %d more\n", v.Name, len(v.Evidence)-i)
				break
			}
			p.Printf("%s: %s\n", v.Name, e)
		}
		notes := result.Final.Unchecked[v.Name]
		if v.Name == check.Site || v.Name == check.Effects { // they can pass although events were lost, or a fault did nothing
			notes = v.Notes
		}
		for _, text := range notes {
			p.Printf("%s: %s\n", v.Name, text)
		}
	}
	p.Printf("\n%s · %s\n", report.Line(result), path)
}
