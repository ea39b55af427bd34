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
	// Writers are the numbers of concurrent writers.
	Writers []int
	// Payload is the size of an event's payload in bytes.
	Payload int
	// Only selects what to measure: cells and limits whose names contain one of these texts. If it
	// is empty, everything is measured.
	Only []string
	// ProfileDir receives a CPU profile per process and cell, and heap profiles at the end. ""
	// disables profiles.
	ProfileDir string

	// Progress is called before each measurement. It may be nil.
	Progress func(done, total int, name string)
	// Row is called after each cell. It may be nil.
	Row func(Row)
}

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

// Report is the result of a run.
type Report struct {
	Machine Machine `json:"machine"`
	Config  struct {
		Nodes    int     `json:"nodes"`
		Payload  int     `json:"payload_bytes"`
		Duration float64 `json:"seconds_per_cell"`
	} `json:"config"`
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
	if err := cfg.setDefaults(); err != nil {
		return nil, err
	}
	started := time.Now()
	r := &Report{Machine: Machine{CPUs: runtime.NumCPU(), Go: runtime.Version(), OS: runtime.GOOS + "/" + runtime.GOARCH}}
	r.Machine.LoadBefore = loadAverage()
	r.Config.Nodes, r.Config.Payload, r.Config.Duration = cfg.Nodes, cfg.Payload, cfg.Duration.Seconds()
	b := &bench{cfg: cfg, report: r, ports: new(lab.Ports)}
	err := errors.Join(b.run(ctx), b.ports.Close())
	r.Machine.LoadAfter = loadAverage()
	r.Took = time.Since(started)
	return r, err
}

// bench is the state of a run.
type bench struct {
	cfg    Config
	report *Report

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
	limits, cells, comparisons := b.limits(), b.cells(), b.comparisons()
	inCluster := len(cells) + len(comparisons)
	if b.total = len(limits) + inCluster; b.total == 0 {
		return fmt.Errorf("no cell or limit has a name that contains %s", strings.Join(b.cfg.Only, " or "))
	}
	if len(b.cfg.Addresses) > 0 {
		b.addrs = b.cfg.Addresses
		return b.measure(ctx, cells, comparisons)
	}
	dir, err := os.MkdirTemp(b.cfg.Dir, "exonode-bench-")
	if err != nil {
		return fmt.Errorf("create a directory for the cluster: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	b.report.Machine.FileSystem = fileSystem(dir)
	if b.report.Machine.FileSystem == "tmpfs" {
		b.warn("%s is in memory, so nothing is synced to a disk; use another directory with --dir", dir)
	}
	if err := b.measureLimits(ctx, dir, limits); err != nil || inCluster == 0 {
		return err
	}
	if err := b.start(ctx, dir, "production"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.lab.Close()) }()
	return b.measure(ctx, cells, comparisons)
}

// start starts a cluster with a built-in policy. args are additional arguments for its nodes.
func (b *bench) start(ctx context.Context, dir, environment string, args ...string) (err error) {
	b.dir = dir
	cfg := lab.Config{Binary: b.cfg.Binary, Nodes: b.cfg.Nodes, Dir: dir, Environment: environment, Args: args}
	if b.cfg.ProfileDir != "" {
		b.pprof, cfg.NodeArgs = make(map[string]string), b.pprofArgs
	}
	if b.lab, err = lab.New(ctx, cfg); err != nil {
		return err
	}
	if err := b.lab.StartAll(ctx); err != nil {
		return errors.Join(err, b.lab.Close())
	}
	b.addrs = b.lab.Addrs()
	for _, n := range b.lab.Nodes() {
		pid, err := b.lab.PID(n.Name)
		if err != nil {
			return errors.Join(err, b.lab.Close())
		}
		b.procs = append(b.procs, newProcess(n.Name, n.API, pid))
	}
	b.procs = append(b.procs, newProcess("bench", "", os.Getpid()))
	return nil
}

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
