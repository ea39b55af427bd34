package main

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/bench"
)

// quickCell is how long a cell takes with --quick.
const quickCell = time.Second

func (a *app) benchCommand() *cobra.Command {
	var cfg bench.Config
	var quick, benchstat bool
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Benchmark a cluster on this machine",
		Long: `Start a cluster on this machine, measure its throughput and latency, and check that
every acknowledged event is in the chain. See docs/BENCHMARKS.md.

With --addr, measure a running cluster. The events stay there, in workspace bench.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cfg.Nodes < 1 {
				return usagef("--nodes is %d: want at least 1", cfg.Nodes)
			}
			if quick {
				if !cmd.Flags().Changed("duration") {
					cfg.Duration = quickCell
				}
				if !cmd.Flags().Changed("writers") {
					cfg.Writers = []int{1, 256}
				}
			}
			var err error
			if cfg.TLS, err = a.clientTLS(); err != nil {
				return err
			}
			return a.bench(cmd, cfg, benchstat)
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
	flags.StringVar(&cfg.ProfileDir, "profile", "", "`directory` for profiles of all processes; also reports the cost of checkpoints")
	flags.BoolVar(&benchstat, "benchstat", false, "print the format that benchstat reads")
	return cmd
}

func (a *app) bench(cmd *cobra.Command, cfg bench.Config, benchstat bool) error {
	if terminal(a.stderr) {
		cfg.Progress = func(done, total int, name string) { fmt.Fprintf(a.stderr, "[%d/%d] %s\n", done+1, total, name) }
		cfg.Row = func(r bench.Row) { fmt.Fprintf(a.stderr, "        %s\n", r.Line()) }
	}
	report, err := bench.Run(cmd.Context(), cfg)
	if report == nil {
		return misuse("", "", err)
	}
	switch {
	case err != nil && len(report.Limits)+len(report.Rows) == 0:
		return err
	case benchstat:
		return cmp.Or(err, report.Benchstat(a.stdout))
	}
	return cmp.Or(err, a.show(report, func(p *page) { _ = report.Text(p) }))
}
