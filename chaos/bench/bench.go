package bench

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/files/outfile"
)

// Config configures a benchmark. Don't change it after Run has started.
type Config struct {
	// Binary is the exonode program for the nodes. "" means the running program.
	Binary string
	// Addresses are the API addresses of a running cluster. Its processes and its machine's limits
	// aren't measured. If Addresses is empty, Run starts a cluster with the given number of Nodes.
	Addresses []string
	// TLS is the configuration for https addresses; nil is the default.
	TLS *tls.Config
	// Nodes is the number of nodes to start. The default is 3.
	Nodes int
	// Dir is where Run creates a temporary directory for the cluster. "" means the system's
	// directory for temporary files. The limits of the disk are measured there, too.
	Dir string

	// Duration is how long each cell is measured. Before that, it warms up for a quarter of that
	// time, and at most a second.
	Duration time.Duration
	// Events also ends a measurement after this many events, of which a quarter warm up. 0 means no limit.
	// With a multiple of 65,536, each measurement gives Exonode the same number of segments to compress.
	Events int
	// Writers are the numbers of concurrent writers.
	Writers []int
	// Payload is the size of an event's payload in bytes.
	Payload int
	// Only selects what to measure: cells and limits whose names contain one of these texts. If it
	// is empty, everything is measured, except for batches and mixed events. Those need a text with
	// "batch" or "mixed".
	Only []string
	// ProfileDir receives a CPU profile per process and cell, and heap profiles at the end. ""
	// disables profiles. Those of the nodes last until the nodes are idle again.
	ProfileDir string

	// Progress is called before each measurement. It may be nil.
	Progress func(done, total int, name string)
	// Row is called after each cell. It may be nil.
	Row func(Row)
}

// stuckAfter limits how long a run waits for nodes without progress.
const stuckAfter = 2 * time.Minute

// The smallest valid payload for the kinds used here.
const minPayload = 96

func (cfg *Config) setDefaults() error {
	switch {
	case len(cfg.Addresses) > 0:
		cfg.Nodes = len(cfg.Addresses)
	case cfg.Nodes == 0:
		cfg.Nodes = 3
	}
	if cfg.Binary == "" {
		var err error
		if cfg.Binary, err = os.Executable(); err != nil {
			return fmt.Errorf("find the exonode binary: %w", err)
		}
	}
	switch {
	case cfg.Duration <= 0:
		return fmt.Errorf("a duration of %v is too short to measure anything", cfg.Duration)
	case cfg.Payload < minPayload || cfg.Payload > 1<<20:
		return fmt.Errorf("a payload of %d bytes is out of range: use %d to %d", cfg.Payload, minPayload, 1<<20)
	case cfg.Events < 0:
		return fmt.Errorf("%d events per measurement are out of range: use 0 for no limit", cfg.Events)
	case len(cfg.Writers) == 0:
		return errors.New("the number of writers is missing")
	}
	for _, n := range cfg.Writers {
		if n < 1 || n > 100_000 {
			return fmt.Errorf("%d writers are out of range: use 1 to 100,000", n)
		}
	}
	return nil
}

// wanted reports whether Only selects a name.
func (cfg *Config) wanted(name string) bool {
	return len(cfg.Only) == 0 || slices.ContainsFunc(cfg.Only, func(part string) bool { return strings.Contains(name, part) })
}

// named reports whether Only selects a name by a text that contains a word.
func (cfg *Config) named(name, word string) bool {
	return slices.ContainsFunc(cfg.Only, func(part string) bool { return strings.Contains(name, part) && strings.Contains(part, word) })
}

// Setting describes the conditions of a run. Every kind of report begins with it.
type Setting struct {
	Machine Machine `json:"machine"`
	Config  struct {
		Nodes    int     `json:"nodes"`
		Payload  int     `json:"payload_bytes"`
		Duration float64 `json:"seconds_per_cell"`
	} `json:"config"`
}

// Report is the result of a run.
type Report struct {
	Setting
	Limits      []Limit       `json:"limits,omitempty"`
	Rows        []Row         `json:"cells"`
	Comparisons []Comparison  `json:"comparisons,omitempty"`
	Processes   []ProcessUse  `json:"processes,omitempty"`
	Check       *Check        `json:"check,omitempty"`
	Warnings    []string      `json:"warnings,omitempty"`
	Took        time.Duration `json:"took_ns"`
}

// Machine describes where a run took place.
type Machine struct {
	CPUs       int    `json:"cpus"`
	Go         string `json:"go"`
	OS         string `json:"os"`
	FileSystem string `json:"file_system,omitempty"`
	// LoadBefore and LoadAfter are the load averages over one minute.
	LoadBefore string `json:"load_before,omitempty"`
	LoadAfter  string `json:"load_after,omitempty"`
}

// Run runs the benchmark. After an error, it returns the part of the report that is complete. A
// [*LostError] means that the cluster lost acknowledged events.
func Run(ctx context.Context, cfg Config) (*Report, error) {
	b, err := newBench(cfg)
	if err != nil {
		return nil, err
	}
	started := time.Now()
	err = errors.Join(b.run(ctx), b.close())
	b.report.Took = time.Since(started)
	return b.report, err
}

// newBench begins a run. The caller must close it.
func newBench(cfg Config) (*bench, error) {
	if err := cfg.setDefaults(); err != nil {
		return nil, err
	}
	r := new(Report)
	r.Machine = Machine{CPUs: runtime.NumCPU(), Go: runtime.Version(), OS: runtime.GOOS + "/" + runtime.GOARCH, LoadBefore: loadAverage()}
	r.Config.Nodes = cfg.Nodes
	r.Config.Payload = cfg.Payload
	r.Config.Duration = cfg.Duration.Seconds()
	return &bench{cfg: cfg, report: r, ports: new(lab.Ports)}, nil
}

// makeDir creates the run's directory, which close removes.
func (b *bench) makeDir() (err error) {
	if b.temp, err = outfile.NewTempDir(b.cfg.Dir, "bench"); err != nil {
		return fmt.Errorf("create a directory for the cluster: %w", err)
	}
	b.dir = b.temp.Path
	b.report.Machine.FileSystem = fileSystem(b.dir)
	if b.report.Machine.FileSystem == "tmpfs" {
		b.warn("%s is in memory, so nothing is synced to a disk; use another directory with --dir", b.dir)
	}
	return nil
}

// close ends a run. Its clusters must have stopped.
func (b *bench) close() error {
	b.report.Machine.LoadAfter = loadAverage()
	return errors.Join(b.ports.Close(), b.temp.Remove())
}

// bench is the state of a run.
type bench struct {
	cfg    Config
	report *Report
	temp   *outfile.TempDir

	dir   string   // of the cluster
	addrs []string // the leader's is first
	lab   *lab.Lab // nil for a cluster that was already running
	procs []*process
	acked *acked
	total int
	done  int
	// pprof contains the profiling addresses of the nodes by name.
	pprof map[string]string
	ports *lab.Ports
}

func (b *bench) run(ctx context.Context) (err error) {
	limits := b.limits()
	cells := b.cells()
	comparisons := b.comparisons()
	inCluster := len(cells) + len(comparisons)
	b.total = len(limits) + inCluster
	if b.total == 0 {
		return fmt.Errorf("no cell or limit has a name that contains %s", strings.Join(b.cfg.Only, " or "))
	}
	if len(b.cfg.Addresses) > 0 {
		b.addrs = b.cfg.Addresses
		return b.measure(ctx, cells, comparisons)
	}
	if err := b.makeDir(); err != nil {
		return err
	}
	if err := b.measureLimits(ctx, b.dir, limits); err != nil || inCluster == 0 {
		return err
	}
	if err := b.start(ctx, lab.Config{Dir: b.dir, Environment: "production"}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.lab.Close()) }()
	return b.measure(ctx, cells, comparisons)
}

// start starts a cluster of the run's binary and size. The caller must close b.lab.
func (b *bench) start(ctx context.Context, cfg lab.Config) (err error) {
	b.dir = cfg.Dir
	cfg.Binary = b.cfg.Binary
	cfg.Nodes = b.cfg.Nodes
	if b.cfg.ProfileDir != "" {
		b.pprof = make(map[string]string)
		cfg.NodeArgs = b.pprofArgs
	}
	if b.lab, err = lab.New(ctx, cfg); err != nil {
		return err
	}
	if err := b.startNodes(ctx); err != nil {
		return errors.Join(err, b.lab.Close())
	}
	return nil
}

// startNodes starts the nodes that form the cluster, and waits until they serve.
func (b *bench) startNodes(ctx context.Context) error {
	nodes := b.lab.Nodes()[:b.cfg.Nodes]
	var names []string
	for _, n := range nodes {
		if err := b.lab.Start(n.Name); err != nil {
			return err
		}
		names = append(names, n.Name)
	}
	ctx, cancel := context.WithTimeout(ctx, stuckAfter)
	defer cancel()
	if err := b.lab.WaitReady(ctx, names...); err != nil {
		return err
	}
	b.addrs = b.lab.Addrs()[:len(nodes)]
	b.procs = nil
	for _, n := range nodes {
		pid, err := b.lab.PID(n.Name)
		if err != nil {
			return err
		}
		b.procs = append(b.procs, newProcess(n.Name, n.API, pid))
	}
	b.procs = append(b.procs, newProcess("bench", "", os.Getpid()))
	return nil
}

// nodes returns the processes of the nodes, without this process.
func (b *bench) nodes() []*process { return b.procs[:len(b.procs)-1] }

func (b *bench) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(b.report.Warnings, text) {
		b.report.Warnings = append(b.report.Warnings, text)
	}
}

func (b *bench) next(name string) {
	if b.cfg.Progress != nil {
		b.cfg.Progress(b.done, b.total, name)
	}
	b.done++
}
