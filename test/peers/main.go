// Command peers measures Exonode, PostgreSQL, NATS JetStream and etcd in turns, and then puts the same
// questions to Exonode and PostgreSQL. It prints the tables for docs/BENCHMARKS.md, and draws the chart for the README.
// `make bench-peers` builds the servers and runs it.
//
// It is a module of its own, so that Exonode doesn't depend on the clients of the others.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/exonode/exonode/chaos/bench"
)

const (
	defaultParts = "writes,local,evicted,distant"
	allParts     = defaultParts + ",long"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	p := plan{cfg: bench.Config{
		Progress: func(done, total int, name string) { fmt.Fprintf(os.Stderr, "[%d/%d] %s\n", done+1, total, name) },
		Row:      func(r bench.Row) { fmt.Fprintf(os.Stderr, "      %s\n", r.Line()) },
	}}
	flag.StringVar(&p.cfg.Binary, "exonode", "exonode", "`binary` of Exonode")
	flag.StringVar(&p.against, "against", "", "other `binaries` of Exonode to measure, separated by commas")
	flag.StringVar(&p.etcd, "etcd", "etcd", "`binary` of etcd")
	flag.StringVar(&p.nats, "nats", "nats-server", "`binary` of NATS")
	flag.StringVar(&p.postgres, "postgres", "", "`directory` with PostgreSQL's programs (default: Debian's, or in the PATH)")
	flag.StringVar(&p.systems, "systems", usualSystems, "`names` of the systems to measure beside Exonode, which may be none; others are "+otherSystems)
	flag.StringVar(&p.rows, "rows", allRows, "`loads` to measure: a number of writers, stream or batch; the prefix mixed- mixes kinds and workspaces, and far- delays replication")
	flag.Func("writers", "`numbers` of writers; short for -rows NUMBERS,stream", func(list string) error { p.rows = list + ",stream"; return nil })
	flag.IntVar(&p.batch, "batch", 500, "`events` per batch, in the row batch")
	flag.IntVar(&p.inFlight, "in-flight", 8, "`batches` in flight, in the row batch")
	flag.IntVar(&p.rounds, "rounds", 2, "measurements per row and system")
	flag.DurationVar(&p.cfg.Duration, "duration", 5*time.Second, "time per measurement")
	flag.IntVar(&p.cfg.Events, "round-events", 0, "also end a measurement after this `number` of events; 65536 is one of Exonode's segments")
	flag.IntVar(&p.cfg.Payload, "payload", 256, "payload `bytes` per event")
	flag.StringVar(&p.cfg.Dir, "dir", "", "parent `directory` of the temporary clusters (default: the system's)")
	chart := flag.String("chart", "", "`file` for a chart of the results, as SVG")
	save := flag.String("json", "", "`file` for the results, as JSON")
	from := flag.String("from", "", "measure nothing, and show the results in this `file` from -json")
	list := flag.String("parts", defaultParts, "`names` of the parts to measure: writes, questions about local entries, about evicted ones, and work on a distant store; long measures a long chain, and needs -keep")
	var s survey
	flag.IntVar((*int)(&s.year), "events", 10_000_000, "`number` of events that the questions are about")
	flag.IntVar(&s.rounds, "question-rounds", 7, "measurements per question and system")
	flag.StringVar(&s.keep, "keep", "", "`directory` that keeps the events for the questions and the part long, so that later runs needn't load them")
	flag.StringVar(&s.s3Tools, "s3-tools", "", "`directory` with MinIO, for the parts evicted and distant")
	flag.DurationVar(&s.delay, "delay", 100*time.Millisecond, "time that each request to MinIO waits, in the parts evicted and distant")
	var d distance
	flag.IntVar((*int)(&d.year), "distant-events", 1_053_000, "`number` of events in the part distant, which evicts 95% of them")
	flag.IntVar(&d.rounds, "distant-rounds", 3, "measurements per short row, in the part distant")
	var l longRun
	flag.IntVar((*int)(&l.year), "long-events", 100_000_000, "`number` of events in the part long, which also measures at a tenth of them")
	flag.Parse()
	if flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", flag.Arg(0))
	}
	parts := make(map[string]bool)
	for name := range strings.SplitSeq(*list, ",") {
		parts[name] = true
		if !slices.Contains(strings.Split(allParts, ","), name) {
			return fmt.Errorf("-parts: %q is unknown: choose from %s", name, allParts)
		}
	}
	if min(s.year, d.year, l.year) < minEvents || min(s.rounds, d.rounds) < 1 {
		return fmt.Errorf("-events, -distant-events and -long-events must be at least %d, and -question-rounds and -distant-rounds at least 1", minEvents)
	}
	if parts["long"] && s.keep == "" {
		return errors.New("the part long needs -keep, so that it can resume")
	}
	if parts["writes"] || *from != "" {
		if err := writes(ctx, &p, *from, *chart, *save); err != nil {
			return err
		}
	}
	if *from != "" {
		return nil
	}
	if parts["local"] || parts["evicted"] {
		if err := s.run(ctx, &p, parts["local"], parts["evicted"]); err != nil {
			return err
		}
	}
	if parts["long"] {
		l.rounds = s.rounds
		if err := l.run(ctx, p.cfg.Binary, s.keep); err != nil {
			return err
		}
	}
	if !parts["distant"] {
		return nil
	}
	d.delay = s.delay
	d.keep = s.keep
	d.s3Tools = s.s3Tools
	return d.run(ctx, p.cfg.Binary, p.cfg.Dir)
}

// writes measures the writes, or reads their results from a file, and shows them.
func writes(ctx context.Context, p *plan, from, chart, save string) (err error) {
	var contest *bench.Contest
	if from != "" {
		contest, err = load(from)
	} else {
		contest, err = p.measure(ctx)
	}
	if contest == nil {
		return err
	}
	// After a failure, the tables show the rows that are complete. They may be unchecked, so no file gets them.
	printed := contest.Markdown(os.Stdout)
	if err != nil {
		return err
	}
	return errors.Join(printed, writeFile(chart, contest.SVG), writeFile(save, func(w io.Writer) error {
		out := json.NewEncoder(w)
		out.SetIndent("", "  ")
		return out.Encode(contest)
	}))
}

// load reads the file that -json wrote.
func load(path string) (*bench.Contest, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	c := new(bench.Contest)
	if err := json.Unmarshal(text, c); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	incomplete := func(h bench.Heat) bool { return len(h.Results) != len(c.Systems) }
	if len(c.Systems) == 0 || len(c.Heats) == 0 || slices.ContainsFunc(c.Heats, incomplete) {
		return nil, fmt.Errorf("%s doesn't have a result per row and system: use a file from -json", path)
	}
	return c, nil
}

// writeFile writes a file, unless its path is "".
func writeFile(path string, write func(io.Writer) error) error {
	var text bytes.Buffer
	if err := write(&text); err != nil || path == "" {
		return err
	}
	return os.WriteFile(path, text.Bytes(), 0o644)
}
