package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/text/plural"
)

const (
	// maxBurst is the most events between two pauses for compression and eviction.
	maxBurst = 1_000_000
	// timedBursts is the number of bursts before a length that count for its figures.
	timedBursts = 5
	// saveEvery is the number of events after which the journal is saved. A resumed run sends the later ones again.
	saveEvery = 10_000
	// maxLocal is the most entries that a node can't evict: a segment, and the newest 4,096.
	maxLocal = 65_536 + 4096
)

// longRun fills one node with a year of events, and measures the same jobs after a tenth of them and after all.
// It may be killed at any time: its journal lets the next run continue.
type longRun struct {
	year   year
	rounds int

	dir     string
	node    node
	journal *journal
}

// step is a measurement that is saved whole, or else repeated.
type step struct {
	name    string
	measure func(context.Context) ([]figure, error)
}

// run prints the finished measurements, even after an error.
func (l *longRun) run(ctx context.Context, binary, keep string) (err error) {
	if l.dir, err = filepath.Abs(filepath.Join(keep, fmt.Sprint("long-", l.year))); err != nil {
		return err
	}
	if err := os.MkdirAll(l.path("archive"), 0o700); err != nil {
		return err
	}
	unlock, err := atomicfile.Lock(l.path("lock"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, l.node.Close(), unlock()) }()
	if l.journal, err = openJournal(l.path("journal.json")); err != nil {
		return err
	}
	defer func() { fmt.Print(l.journal.markdown(l.year.tenth(), int(l.year))) }()
	if err := errors.Join(os.RemoveAll(l.path("tmp")), os.Mkdir(l.path("tmp"), 0o700)); err != nil {
		return err
	}
	l.node = node{binary: binary, dir: l.path("node")}
	if err := loadOnce(l.node.dir, l.node.create); err != nil {
		return err
	}
	if err := l.restartIdle(ctx); err != nil {
		return err
	}
	for tenths := 1; tenths <= 10; tenths++ {
		length := int(l.year) * tenths / 10
		if err := l.reach(ctx, length); err != nil {
			return fmt.Errorf("at %s: %w", plural.Long(l.journal.Events, "event"), err)
		}
	}
	return nil
}

func (l *longRun) path(name string) string { return filepath.Join(l.dir, name) }

// steps returns the measurements for a length of the chain. The slowest is last.
func (l *longRun) steps(length int) []step {
	always := step{"large part", l.measureLargePart}
	if length != l.year.tenth() && length != int(l.year) {
		return []step{always}
	}
	return []step{
		{"disk", l.measureDisk},
		{"restart", l.measureRestart},
		{"questions", l.measureQuestions},
		{"tally", l.measureTally},
		{"erasure", l.measureErasure},
		always,
		{"small part", l.measureSmallPart},
		{"scrub", l.measureScrub},
		{"full backup", l.measureFullBackup},
	}
}

// reach fills the chain up to a length, and makes the measurements that are missing there.
func (l *longRun) reach(ctx context.Context, length int) error {
	if l.journal.Events > length {
		return nil
	}
	for l.journal.Events < length {
		if err := l.burst(ctx, length); err != nil {
			return fmt.Errorf("fill: %w", err)
		}
	}
	for _, s := range l.steps(length) {
		if l.journal.has(length, s.name) {
			continue
		}
		l.note(s.name)
		figures, err := s.measure(ctx)
		if err != nil {
			return fmt.Errorf("measure the %s: %w", s.name, err)
		}
		if err := l.journal.add(length, s.name, figures); err != nil {
			return err
		}
	}
	return nil
}

func (l *longRun) note(text string) {
	fmt.Fprintf(os.Stderr, "%s [%s] %s\n", time.Now().Format(time.TimeOnly), plural.Grouped(l.journal.Events), text)
}

// burst submits the next events on the way to a length, and waits until the node has evicted them.
func (l *longRun) burst(ctx context.Context, length int) error {
	size := min(maxBurst, l.year.tenth()/2)
	from := l.journal.Events
	to := min(from-from%size+size, length)
	ticks := l.node.ticks()
	started := time.Now()
	stats, err := l.submit(ctx, from, to)
	if err != nil {
		return err
	}
	rate := float64(to-from) / time.Since(started).Seconds()
	if _, err := l.settle(ctx); err != nil {
		return err
	}
	l.note(fmt.Sprintf("%.0f events/s, %d duplicates, peak of %.0f MB", rate, stats.Duplicates, l.peakMB()))
	whole := stats.Sealed == uint64(size) // unlike a resumed burst
	if !whole || length-to >= timedBursts*size {
		return l.journal.save()
	}
	return l.journal.add(length, "writes", []figure{
		{"writes in a burst, events/s", rate},
		{"writes with the pauses, events/s", float64(size) / time.Since(started).Seconds()},
		{"writes, node's CPU µs per event", float64(l.node.ticks()-ticks) * 10_000 / float64(size)},
		{"writes, node's peak MB", l.peakMB()},
	})
}

// submit streams a range of the events, and counts them in the journal.
func (l *longRun) submit(ctx context.Context, from, to int) (client.PumpStats, error) {
	events := func(yield func(chain.Event, error) bool) {
		for i := from; i < to; i++ {
			e, _ := l.year.longEvent(i)
			if !yield(e, nil) {
				return
			}
		}
	}
	acked := func(_ uint64, _ client.Ack, err error) error {
		if err != nil {
			return err
		}
		l.journal.Events++
		if l.journal.Events%saveEvery != 0 {
			return nil
		}
		return l.journal.save()
	}
	return l.node.client.Pump(ctx, events, client.PumpOptions{Window: 8192, Acked: acked})
}

func (l *longRun) restart(ctx context.Context) error {
	return l.node.restart(ctx, "--archive", l.path("archive"), "--local-window", "1KB")
}

// restartIdle empties the node's caches, resets its peak memory, and waits until it is idle.
func (l *longRun) restartIdle(ctx context.Context) error {
	if err := l.restart(ctx); err != nil {
		return err
	}
	_, err := l.settle(ctx)
	return err
}

// settle waits until the node has evicted all that it may, and is idle.
func (l *longRun) settle(ctx context.Context) (*api.DiskUsage, error) {
	return l.node.settle(ctx, func(u *api.DiskUsage) bool {
		local := u.Plain.Entries + u.Compressed.Entries
		current := local+u.Archived.Entries >= uint64(l.journal.Events)
		return current && local <= maxLocal && u.Archive != nil
	})
}

func (l *longRun) peakMB() float64 { return float64(l.node.peakMemory()) / 1e6 }
