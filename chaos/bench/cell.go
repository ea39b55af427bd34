package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/timing/wait"
)

// Row is the result of a cell.
type Row struct {
	Cell
	Name      string  `json:"name"`
	Events    int64   `json:"events"`
	Seconds   float64 `json:"seconds"`
	PerSecond float64 `json:"events_per_second"`
	P50       Millis  `json:"p50_ms"`
	P99       Millis  `json:"p99_ms"`
	Max       Millis  `json:"max_ms"`
	// CPU is the processor time per event in microseconds: for the leader, for all other nodes
	// together, and for this process with the clients. It is absent if Run didn't start the nodes.
	CPU *CPU `json:"cpu_us_per_event,omitempty"`
}

// CPU is processor time by process.
type CPU struct {
	Leader    float64 `json:"leader"`
	Followers float64 `json:"followers"`
	Clients   float64 `json:"clients"`
	// Checkpoints is the percentage of the nodes' time for checkpoints, cosigning, and the
	// verification of entries before that. It requires profiles.
	Checkpoints float64 `json:"checkpoints_percent,omitempty"`
}

func (c *CPU) total() float64 {
	if c == nil {
		return 0
	}
	return c.Leader + c.Followers + c.Clients
}

// Millis is a duration that is encoded in milliseconds in JSON.
type Millis time.Duration

// MarshalJSON implements json.Marshaler.
func (m Millis) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, "%.3f", float64(m)/float64(time.Millisecond)), nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (m *Millis) UnmarshalJSON(text []byte) error {
	var ms float64
	err := json.Unmarshal(text, &ms)
	*m = Millis(math.Round(ms * float64(time.Millisecond)))
	return err
}

// begin starts counting the events of a run, and returns a client for its cluster.
func (b *bench) begin() (*client.Client, error) {
	b.acked = newAcked()
	return client.New(client.Config{Addresses: b.addrs, TLS: b.cfg.TLS, Workspace: workspace, Source: b.acked.source})
}

// measure runs the cells and comparisons, and then checks the events in the cluster.
func (b *bench) measure(ctx context.Context, cells []Cell, comparisons []Comparison) error {
	admin, err := b.begin()
	if err != nil {
		return err
	}
	defer admin.Close()
	for i, c := range cells {
		if err := b.leaderFirst(ctx, admin); err != nil {
			return err
		}
		b.next(c.Name())
		row, err := b.profiledCell(ctx, c, fmt.Sprintf("%02d-", i))
		if err != nil {
			return fmt.Errorf("%s: %w", c.Name(), err)
		}
		leader := b.addrs[0]
		if err := b.leaderFirst(ctx, admin); err != nil {
			return err
		}
		if b.addrs[0] != leader {
			b.warn("%s: the leader changed from %s to %s during the measurement", c.Name(), leader, b.addrs[0])
		}
		b.report.Rows = append(b.report.Rows, row)
		if b.cfg.Row != nil {
			b.cfg.Row(row)
		}
	}
	for _, c := range comparisons {
		if err := b.compare(ctx, admin, c); err != nil {
			return err
		}
	}
	if err := b.leaderFirst(ctx, admin); err != nil {
		return err
	}
	for _, p := range b.procs {
		b.report.Processes = append(b.report.Processes, p.use(b.addrs[0]))
	}
	heaps := b.heapProfiles(ctx)
	b.report.Check, err = b.check(ctx, admin)
	return errors.Join(heaps, err)
}

// leaderEvery is the interval for asking the nodes for the leader while there is none.
const leaderEvery = 100 * time.Millisecond

// leaderFirst moves the leader's address to the front.
func (b *bench) leaderFirst(ctx context.Context, admin *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		for i, addr := range b.addrs {
			r, err := admin.On(addr)
			if err != nil {
				return err
			}
			s, err := r.Status(ctx)
			if err != nil {
				return fmt.Errorf("ask %s whether it leads: %w", addr, err)
			}
			if s.State == "Leader" {
				addrs := slices.Clone(b.addrs)
				b.addrs = slices.Insert(slices.Delete(addrs, i, i+1), 0, addr)
				return nil
			}
		}
		if len(b.cfg.Addresses) > 0 {
			b.warn("none of the addresses belongs to the leader; cells for the leader use %s", b.addrs[0])
			return nil
		}
		if !wait.For(ctx, leaderEvery) {
			return fmt.Errorf("no leader: %w", ctx.Err())
		}
	}
}

// cell measures one cell. prefix is the seed of its events, and must be new to the cluster.
func (b *bench) cell(ctx context.Context, c Cell, prefix string) (Row, error) {
	d, err := b.connect(c)
	if err != nil {
		return Row{}, err
	}
	return b.drive(ctx, d, c, prefix)
}

// drive measures one cell with a driver, and closes the driver.
func (b *bench) drive(ctx context.Context, d *driver, c Cell, prefix string) (row Row, err error) {
	defer func() { err = errors.Join(err, d.close()) }()
	l := &load{quota: newQuota(b.cfg.Events), took: hdrhistogram.New(1, time.Minute.Microseconds(), 3), acked: b.acked, some: make(chan struct{})}
	l.events = func(w int) *events { return newEvents(c, b.acked.source, b.cfg.Payload, fmt.Sprint(prefix, w)) }
	ctx, l.fail = context.WithCancel(ctx)
	defer l.fail()
	stop := l.start(ctx, c, d)
	// The error of a writer says more than the end of ctx that it caused.
	defer func() { err = cmp.Or(stop(), err) }()
	if !waitUntil(ctx, l.quota.warm, min(b.cfg.Duration/4, time.Second)) {
		return row, ctx.Err()
	}
	before := b.sample()
	started := time.Now()
	l.measuring.Store(true)
	if !waitUntil(ctx, l.quota.spent, b.cfg.Duration) {
		return row, ctx.Err()
	}
	select { // if the time is too short for one event, the cell takes longer
	case <-l.some:
	case <-ctx.Done():
		return row, ctx.Err()
	}
	l.measuring.Store(false)
	events := l.counted.Load()
	elapsed := time.Since(started)
	after := b.sample()
	err = stop()
	row = Row{
		Cell: c, Name: c.Name(), Events: events, Seconds: elapsed.Seconds(), PerSecond: float64(events) / elapsed.Seconds(),
		P50: l.quantile(50), P99: l.quantile(99), Max: l.quantile(100),
	}
	if len(b.procs) > 0 {
		row.CPU = b.cpu(before, after, events)
	}
	return row, err
}

// waitUntil waits until done is closed, or for at most a time. It reports whether ctx is still alive.
func waitUntil(ctx context.Context, done <-chan struct{}, limit time.Duration) bool {
	select {
	case <-done:
	case <-time.After(limit):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// sample returns the processor time that each process has used so far.
func (b *bench) sample() []time.Duration {
	out := make([]time.Duration, len(b.procs))
	for i, p := range b.procs {
		out[i] = p.cpu()
	}
	return out
}

func (b *bench) cpu(before, after []time.Duration, events int64) *CPU {
	cpu := new(CPU)
	for i, p := range b.procs {
		each := float64((after[i] - before[i]).Microseconds()) / float64(events)
		switch p.api {
		case "":
			cpu.Clients += each
		case b.addrs[0]:
			cpu.Leader += each
		default:
			cpu.Followers += each
		}
	}
	return cpu
}
