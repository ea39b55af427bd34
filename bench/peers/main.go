// Command peers measures Exonode, an older build, etcd, NATS JetStream and raft alone in turns, and
// prints the tables for docs/BENCHMARKS.md. `make bench-peers` builds the servers and runs it.
//
// It is a module of its own, so that Exonode doesn't depend on the clients of the others.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/exonode/exonode/bench"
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
	cfg := bench.Config{
		Writers:  []int{1, 64, 256, 1024},
		Only:     []string{"client=go/to=leader/gate=yes", "client=go-stream/to=leader/gate=yes"},
		Progress: func(done, total int, name string) { fmt.Fprintf(os.Stderr, "[%d/%d] %s\n", done+1, total, name) },
		Row:      func(r bench.Row) { fmt.Fprintf(os.Stderr, "      %s\n", r.Line()) },
	}
	flag.StringVar(&cfg.Binary, "exonode", "exonode", "`binary` of Exonode")
	old := flag.String("against", "", "older `binary` of Exonode")
	etcd := flag.String("etcd", "etcd", "`binary` of etcd")
	nats := flag.String("nats", "nats-server", "`binary` of NATS")
	rounds := flag.Int("rounds", 2, "measurements per cell and system")
	flag.DurationVar(&cfg.Duration, "duration", 5*time.Second, "time per measurement")
	flag.IntVar(&cfg.Payload, "payload", 256, "payload `bytes` per event")
	flag.StringVar(&cfg.Dir, "dir", "", "parent `directory` of the temporary clusters (default: the system's)")
	flag.Func("writers", "`numbers` of concurrent writers (default 1,64,256,1024)", func(list string) error {
		cfg.Writers = nil
		for text := range strings.SplitSeq(list, ",") {
			n, err := strconv.Atoi(strings.TrimSpace(text))
			if err != nil {
				return err
			}
			cfg.Writers = append(cfg.Writers, n)
		}
		return nil
	})
	if flag.Parse(); flag.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", flag.Arg(0))
	}

	systems := []bench.System{{Name: "Exonode"}}
	if *old != "" {
		systems = append(systems, bench.System{Name: filepath.Base(*old), Binary: *old})
	}
	systems = append(systems,
		bench.System{Name: "etcd", Start: etcdSystem{*etcd}.start},
		bench.System{Name: "NATS, sync always", Start: natsSystem{*nats, true}.start},
		bench.System{Name: "NATS default, not durable", Start: natsSystem{*nats, false}.start},
		bench.System{Name: "raft alone", Start: startRaft},
	)
	contest, err := bench.Alternate(ctx, cfg, *rounds, systems...)
	if contest == nil || len(contest.Heats) == 0 {
		return err
	}
	return cmp.Or(err, contest.Markdown(os.Stdout))
}
