//race:nightly

package bench_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/bench"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

var update = flag.Bool("update", false, "rewrite golden files")

// serve runs real servers over ledgers in memory and returns their addresses.
func serve(t *testing.T, nodes ...*servertest.Node) (addrs []string) {
	t.Helper()
	for _, n := range nodes {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s, err := server.New(server.Config{Node: n, Listener: l})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan error, 1)
		go func() { done <- s.Run(ctx) }()
		t.Cleanup(func() {
			cancel()
			if err := <-done; err != nil {
				t.Errorf("Run: %v", err)
			}
		})
		addrs = append(addrs, l.Addr().String())
	}
	return addrs
}

func config(addrs []string) bench.Config {
	cfg := bench.Config{Addresses: addrs, Duration: 40 * time.Millisecond, Writers: []int{1, 3}, Payload: 256}
	if testing.Short() {
		cfg.Duration = time.Millisecond // a cell still lasts until it has measured an event
	}
	return cfg
}

// TestEveryCell runs all clients against a ledger that is there, and finds every
// event again.
func TestEveryCell(t *testing.T) {
	ledger := servertest.NewLedger()
	n1, n2 := ledger.Node("n1"), ledger.Node("n2")
	n2.SetStatus(nodeapi.Status{State: "Leader"})
	cfg := config(serve(t, n1, n2))
	var told []string
	cfg.Progress = func(done, total int, name string) { told = append(told, name) }
	report, err := bench.Run(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	counted := int64(0)
	for _, r := range report.Rows {
		got = append(got, r.Name)
		if r.Events == 0 || r.P50 == 0 || r.P99 < r.P50 || r.Max < r.P99 {
			t.Errorf("%s: %+v", r.Name, r)
		}
		counted += r.Events
	}
	want := []string{
		"client=go/to=leader/gate=yes/writers=1", "client=go/to=leader/gate=yes/writers=3",
		"client=go/to=all/gate=yes/writers=1", "client=go/to=all/gate=yes/writers=3",
		"client=go-stream/to=leader/gate=yes/writers=1", "client=go-stream/to=all/gate=yes/writers=2",
		"client=go/to=leader/gate=no/writers=3", "client=go-stream/to=leader/gate=no/writers=1",
		"client=grpc/to=leader/gate=yes/writers=1", "client=grpc/to=leader/gate=yes/writers=3", "client=grpc/to=all/gate=yes/writers=3",
		"client=http/to=leader/gate=yes/writers=1", "client=http/to=leader/gate=yes/writers=3", "client=http/to=all/gate=yes/writers=3",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("cells (-want +got):\n%s", d)
	}
	if d := cmp.Diff(append(want, "compare=gate"), told); d != "" {
		t.Errorf("progress (-want +got):\n%s", d)
	}
	if c := report.Comparisons; len(c) != 1 || c[0].Rounds == 0 || c[0].Share == 0 || c[0].With.PerSecond == 0 {
		t.Errorf("comparisons %+v", c)
	}
	c := report.Check
	if c == nil || int64(c.Acknowledged) < counted || c.InChain != c.Acknowledged || c.ReadBack == 0 || c.Heads != 2 {
		t.Errorf("%d events were counted, and the check says %+v", counted, c)
	}
	if want := len(ledger.Records()) - 1; c != nil && uint64(want) != c.InChain {
		t.Errorf("the ledger has %d events, the check %d", want, c.InChain)
	}
}

func TestOnly(t *testing.T) {
	ledger := servertest.NewLedger()
	cfg := config(serve(t, ledger.Node("n1")))
	cfg.Only = []string{"client=http", "to=leader/gate=no/writers=3"}
	report, err := bench.Run(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, r := range report.Rows {
		got = append(got, r.Name)
	}
	want := []string{
		"client=go/to=leader/gate=no/writers=3",
		"client=http/to=leader/gate=yes/writers=1", "client=http/to=leader/gate=yes/writers=3",
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("cells (-want +got):\n%s", d)
	}
	cfg.Only = []string{"carrier pigeon"}
	if _, err := bench.Run(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), "carrier pigeon") {
		t.Errorf("a name that nothing has: %v", err)
	}
}

// TestNamedCells runs the cells that only their names select. Each ends after its number of events.
func TestNamedCells(t *testing.T) {
	cfg := config(serve(t, servertest.NewLedger().Node("n1")))
	cfg.Only = []string{"client=http-batch", "mixed"}
	cfg.Duration = time.Hour
	cfg.Events = 200
	report, err := bench.Run(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, r := range report.Rows {
		got = append(got, r.Name)
	}
	want := []string{"client=http-batch/to=leader/gate=yes/writers=8/batch=500", "client=go/to=leader/gate=mixed/writers=3"}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("cells (-want +got):\n%s", d)
	}
	if c := report.Check; c.InChain < 400 || c.ReadBack == 0 {
		t.Errorf("the check says %+v", c)
	}
}

// TestForkIsFound benches two ledgers that pretend to be one.
func TestForkIsFound(t *testing.T) {
	a, b := servertest.New(), servertest.New()
	a.SetStatus(nodeapi.Status{State: "Leader"})
	cfg := config(serve(t, a, b))
	// The check would wait for a shorter ledger to catch up, so make the second one longer first.
	cfg.Row = func(bench.Row) {
		for i := range a.Ledger().Records() {
			event := chain.Event{Workspace: "w", Source: "s", ID: strconv.Itoa(i), Kind: "note.add"}
			if _, err := b.Submit(t.Context(), nodeapi.Caller{Principal: "ann"}, []chain.Event{event}); err != nil {
				t.Fatal(err)
			}
		}
	}
	cfg.Duration, cfg.Only = time.Millisecond, []string{"client=http/to=leader/gate=yes/writers=1"}
	_, err := bench.Run(t.Context(), cfg)
	var broken *bench.LostError
	if !errors.As(err, &broken) {
		t.Fatalf("two chains passed for one: %v", err)
	}
}

func TestRefusedConfig(t *testing.T) {
	for name, change := range map[string]func(*bench.Config){
		"no duration":   func(c *bench.Config) { c.Duration = 0 },
		"no writers":    func(c *bench.Config) { c.Writers = nil },
		"zero writers":  func(c *bench.Config) { c.Writers = []int{0} },
		"tiny payload":  func(c *bench.Config) { c.Payload = 10 },
		"large payload": func(c *bench.Config) { c.Payload = 2 << 20 },
	} {
		cfg := config([]string{"127.0.0.1:1"})
		change(&cfg)
		if report, err := bench.Run(t.Context(), cfg); err == nil || report != nil {
			t.Errorf("%s: %v, %v", name, report, err)
		}
	}
}

// TestPrint holds the three forms of a report against golden files.
func TestPrint(t *testing.T) {
	r := &bench.Report{
		Setting: setting(),
		Limits: []bench.Limit{
			{Name: "limit=fdatasync/block=4KiB", PerSecond: 4725.4, Bytes: 4096, P50: ms(.19), P99: ms(.51), Max: ms(3)},
			{Name: "limit=raft/group-commit=true/writers=1024", PerSecond: 119_123, Bytes: 256, P50: ms(8.6), P99: ms(14), Max: ms(20)},
		},
		Rows: []bench.Row{
			{Cell: bench.Cell{Client: bench.GoClient, Target: bench.Leader, Gated: true, Writers: 64}, Name: "client=go/to=leader/gate=yes/writers=64",
				Events: 55_000, Seconds: 5, PerSecond: 11_000, P50: ms(5.5), P99: ms(9.25), Max: ms(40), CPU: &bench.CPU{Leader: 35.6, Followers: 50.9, Clients: 9.7}},
			{Cell: bench.Cell{Client: bench.HTTP, Target: bench.All, Writers: 1}, Name: "client=http/to=all/gate=no/writers=1",
				Events: 500, Seconds: 5, PerSecond: 100, P50: ms(9), P99: ms(12), Max: ms(12.5)},
		},
		Comparisons: []bench.Comparison{
			{Name: "compare=gate", With: bench.Side{PerSecond: 19_000, CPU: 66}, Without: bench.Side{PerSecond: 20_000, CPU: 63}, Share: 95, Low: 93, High: 98, Least: 85, Rounds: 12},
			{Name: "compare=checkpoints", With: bench.Side{PerSecond: 9_000}, Without: bench.Side{PerSecond: 10_000}, Share: 90, Low: 70, High: 110, Least: 95, Rounds: 12},
		},
		Processes: []bench.ProcessUse{{Name: "n1", Leader: true, CPUSeconds: 8.25, Resident: 81e6, Peak: 170e6, Written: 251e6}},
		Check:     &bench.Check{Acknowledged: 55_500, InChain: 55_500, ReadBack: 120, Heads: 3, Size: 55_532, Verified: "n3: verified", Seconds: 1.5},
		Warnings:  []string{"the leader changed"},
		Took:      12 * time.Second,
	}
	golden(t, map[string]func(io.Writer) error{"report.txt": r.Text, "report.bench": r.Benchstat, "report.json": asJSON(r)})
}

func ms(v float64) bench.Millis { return bench.Millis(v * float64(time.Millisecond)) }

func setting() (s bench.Setting) {
	s.Machine = bench.Machine{CPUs: 2, Go: "go1.26.0", OS: "linux/amd64", FileSystem: "ext4", LoadBefore: "0.10 0.20 0.30"}
	s.Config.Nodes, s.Config.Payload, s.Config.Duration = 3, 256, 5
	return s
}

func asJSON(v any) func(io.Writer) error {
	return func(w io.Writer) error {
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		return e.Encode(v)
	}
}

// golden compares what each function writes with the file of that name in testdata.
func golden(t *testing.T, files map[string]func(io.Writer) error) {
	t.Helper()
	for name, write := range files {
		var got bytes.Buffer
		if err := write(&got); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join("testdata", name)
		if *update {
			if err := os.WriteFile(path, got.Bytes(), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(string(want), got.String()); d != "" {
			t.Errorf("%s (-want +got):\n%s", name, d)
		}
	}
}
