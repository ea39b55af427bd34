package nodes

import (
	"cmp"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/chaos/bench"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// quickCell is how long a cell takes with --quick.
const quickCell = time.Second

func benchCommand(a *cli.App) *cobra.Command {
	var cfg bench.Config
	var quick, benchstat bool
	var against string
	var rounds int
	var grow uint64
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Benchmark a cluster on this machine",
		Long: `Start a cluster on this machine, and measure its throughput and latency. The command also
checks that every acknowledged event is in the chain. See docs/BENCHMARKS.md.

HTTP batches and mixed events are measured only on request, with --only batch,mixed.

With --addr, the command measures a running cluster instead. Its events stay in that
cluster, in the workspace bench. Mixed events go to bench-0 to bench-99.

With --against, it measures this build and another one alternately, and prints the ratios.

With --grow, it measures memory, disk, snapshots, restarts and catch-up as the chain
grows. It then submits typical events, or random payloads if you change --payload. It also
measures the disk space of events that arrive one by one.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cfg.Nodes < 1 {
				return cli.Usagef("--nodes is %d: want at least 1", cfg.Nodes)
			}
			if err := checkBenchFlags(cmd); err != nil {
				return err
			}
			if quick {
				if !cmd.Flags().Changed("duration") {
					cfg.Duration = quickCell
				}
				if !cmd.Flags().Changed("writers") {
					cfg.Writers = []int{1, 256}
				}
			}
			if cli.IsTerminal(a.Stderr) {
				cfg.Progress = func(done, total int, name string) { fmt.Fprintf(a.Stderr, "[%d/%d] %s\n", done+1, total, name) }
				cfg.Row = func(r bench.Row) { fmt.Fprintf(a.Stderr, "        %s\n", r.Line()) }
			}
			if cmd.Flags().Changed("against") {
				return benchAgainst(&a.Printer, cmd, cfg, against, rounds)
			}
			if cmd.Flags().Changed("grow") {
				return benchGrow(&a.Printer, cmd, cfg, grow)
			}
			var err error
			if cfg.TLS, err = a.ClientTLS(); err != nil {
				return err
			}
			return runBench(&a.Printer, cmd, cfg, benchstat)
		},
	}
	flags := cmd.Flags()
	// This replaces the shared flag: EXONODE_ADDR must not send a benchmark's events to a
	// cluster in use.
	flags.StringSliceVar(&cfg.Addresses, "addr", nil, "API `addresses` of a running cluster to measure instead")
	flags.DurationVar(&cfg.Duration, "duration", 5*time.Second, "time per measurement")
	flags.IntSliceVar(&cfg.Writers, "writers", []int{1, 64, 256, 1024}, "`numbers` of concurrent writers")
	flags.IntVar(&cfg.Payload, "payload", 256, "payload `bytes` per event")
	flags.IntVarP(&cfg.Nodes, "nodes", "n", 3, "number of nodes")
	flags.StringVar(&cfg.Dir, "dir", "", "parent `directory` of the temporary cluster (default: the system's)")
	flags.BoolVar(&quick, "quick", false, "one second per measurement, with 1 and 256 writers")
	flags.StringSliceVar(&cfg.Only, "only", nil, "run only measurements whose names contain one of these `texts`")
	flags.StringVar(&cfg.ProfileDir, "profile", "", "`directory` for profiles of all processes, with their deferred work; also reports the cost of checkpoints")
	flags.BoolVar(&benchstat, "benchstat", false, "print the format that benchstat reads")
	flags.StringVar(&against, "against", "", "exonode `binary` to compare this build with")
	flags.IntVar(&rounds, "rounds", 2, "how often --against repeats each measurement for each build")
	flags.Uint64Var(&grow, "grow", 0, "grow a chain to this `number` of events, and measure at every power of ten")
	return cmd
}

// checkBenchFlags refuses flags that would have no effect.
func checkBenchFlags(cmd *cobra.Command) error {
	set := cmd.Flags().Changed
	if set("rounds") && !set("against") {
		return cli.Usagef("--rounds needs --against")
	}
	for _, mode := range [][]string{
		{"against", "addr", "profile", "benchstat"},
		{"grow", "addr", "profile", "benchstat", "against", "only", "writers"},
	} {
		if i := slices.IndexFunc(mode[1:], set); i >= 0 && set(mode[0]) {
			return cli.Usagef("--%s and --%s cannot be combined: use only one of them", mode[0], mode[1+i])
		}
	}
	return nil
}

func benchAgainst(pr *cli.Printer, cmd *cobra.Command, cfg bench.Config, binary string, rounds int) error {
	binary, err := exec.LookPath(binary)
	if err != nil {
		return cli.Misuse(cli.CodeUsage, "name the path of another build, such as ./exonode-old", fmt.Errorf("--against: %w", err))
	}
	contest, err := bench.Alternate(cmd.Context(), cfg, rounds, bench.System{Name: "this build"}, bench.System{Name: filepath.Base(binary), Binary: binary})
	switch {
	case contest == nil:
		return cli.Misuse("", "", err)
	case len(contest.Heats) == 0:
		return err
	}
	return cmp.Or(err, pr.Show(contest, func(p *cli.Page) { _ = contest.Text(p) }))
}

func benchGrow(pr *cli.Printer, cmd *cobra.Command, cfg bench.Config, events uint64) error {
	growth, err := bench.Grow(cmd.Context(), cfg, events)
	switch {
	case growth == nil:
		return cli.Misuse("", "", err)
	case len(growth.Stages) == 0:
		return err
	}
	return cmp.Or(err, pr.Show(growth, func(p *cli.Page) { _ = growth.Text(p) }))
}

func runBench(pr *cli.Printer, cmd *cobra.Command, cfg bench.Config, benchstat bool) error {
	report, err := bench.Run(cmd.Context(), cfg)
	if report == nil {
		return cli.Misuse("", "", err)
	}
	switch {
	case err != nil && len(report.Limits)+len(report.Rows) == 0:
		return err
	case benchstat:
		return cmp.Or(err, report.Benchstat(pr.Stdout))
	}
	return cmp.Or(err, pr.Show(report, func(p *cli.Page) { _ = report.Text(p) }))
}
