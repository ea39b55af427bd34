package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/text/plural"
)

// minEvents leaves enough events in the last 5% for those that a node never evicts.
const minEvents = 100_000

// survey puts the questions to Exonode and PostgreSQL. Each has the whole year, and a separate copy of its first tenth.
type survey struct {
	year          year
	rounds        int
	delay         time.Duration
	keep, s3Tools string

	dir, scratch string // the first has the data, and the second is always removed
	all, tenth   node
	db           database
}

// run measures with everything local, with most entries evicted, or both. It prints each table once that is complete.
func (s *survey) run(ctx context.Context, p *plan, local, evicted bool) (err error) {
	if s.db.bin, err = findPostgres(p.postgres); err != nil {
		return err
	}
	temp, err := outfile.NewTempDir(p.cfg.Dir, "questions")
	if err != nil {
		return err
	}
	s.scratch = temp.Path
	defer func() { err = errors.Join(err, s.all.Close(), s.tenth.Close(), s.db.Close(), temp.Remove()) }()
	s.dir = s.scratch
	if s.keep != "" {
		s.dir = filepath.Join(s.keep, fmt.Sprint("questions-", s.year))
	}
	s.all = node{binary: p.cfg.Binary, dir: filepath.Join(s.dir, "all")}
	s.tenth = node{binary: p.cfg.Binary, dir: filepath.Join(s.dir, "tenth")}
	if err := s.load(ctx); err != nil {
		return err
	}
	// A node of another build may first have to bring its indexes up to date.
	for _, n := range []*node{&s.all, &s.tenth} {
		if err := n.restart(ctx); err != nil {
			return err
		}
		if _, err := n.settle(ctx, nil); err != nil {
			return err
		}
	}
	fmt.Printf("\nQuestions about %s, beside %s. The figures are medians of %s.\n",
		plural.Long(int(s.year), "event"), s.db.Version(), plural.Of(s.rounds, "round"))
	if local {
		if err := s.measureLocal(ctx); err != nil {
			return err
		}
	}
	if !evicted {
		return nil
	}
	if s.s3Tools == "" {
		fmt.Println("\nNothing was measured with evicted entries: that needs MinIO, which make installs if it finds micromamba.")
		return nil
	}
	return s.measureEvicted(ctx)
}

// load fills the systems, except those that an earlier run has filled. It leaves only PostgreSQL running.
func (s *survey) load(ctx context.Context) error {
	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		return err
	}
	n := int(s.year)
	postgres := filepath.Join(s.dir, "postgres")
	var wg sync.WaitGroup
	var errs [3]error
	wg.Go(func() { errs[0] = loadOnce(s.all.dir, func() error { return s.all.load(ctx, s.year.plainEvent, n) }) })
	wg.Go(func() {
		errs[1] = loadOnce(s.tenth.dir, func() error { return s.tenth.load(ctx, s.year.plainEvent, n/10) })
	})
	errs[2] = loadOnce(postgres, func() error {
		if err := s.db.start(ctx, postgres, true); err != nil {
			return err
		}
		return errors.Join(s.db.load(ctx, "tenth", s.year, n/10), s.db.load(ctx, "events", s.year, n))
	})
	wg.Wait()
	if err := errors.Join(errs[:]...); err != nil || s.db.pool != nil {
		return err
	}
	return s.db.start(ctx, postgres, false)
}

// loadOnce calls fill, unless an earlier run has filled the directory.
func loadOnce(dir string, fill func() error) error {
	if _, err := os.Stat(dir + ".loaded"); err == nil {
		return nil
	}
	started := time.Now()
	fmt.Fprintln(os.Stderr, "loading", dir)
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := fill(); err != nil {
		return fmt.Errorf("load %s: %w", dir, err)
	}
	fmt.Fprintln(os.Stderr, "loaded", dir, "in", time.Since(started).Round(time.Second))
	return os.WriteFile(dir+".loaded", nil, 0o644)
}

// compare puts a question to a node and to a table, and returns their times in ms. The round decides which is first.
func (s *survey) compare(ctx context.Context, n *node, table string, q question, round int) (a answer, ms [2]float64, err error) {
	var answers [2]answer
	for _, i := range []int{round % 2, 1 - round%2} {
		started := time.Now()
		if i == 0 {
			answers[i], err = n.ask(ctx, q)
		} else {
			answers[i], err = s.db.ask(ctx, table, q)
		}
		ms[i] = time.Since(started).Seconds() * 1000
		if err != nil {
			break
		}
	}
	if err == nil {
		err = answers[0].differs(answers[1])
	}
	if err != nil {
		return a, ms, fmt.Errorf("ask Exonode and PostgreSQL for %s (%+v): %w", q.name, q.Filter, err)
	}
	return answers[0], ms, nil
}

func (s *survey) measureLocal(ctx context.Context) error {
	// Both systems start with their files in the page cache, whether or not this run has written them.
	if _, err := readAll(s.dir); err != nil {
		return err
	}
	var peers, growth figures
	for round := range s.rounds + 1 {
		fmt.Fprintf(os.Stderr, "[%d/%d] questions, local\n", round, s.rounds)
		if round == 1 {
			// Round 0 opens connections, and prepares statements.
			peers = figures{}
			growth = figures{}
		}
		for _, q := range s.year.questions(round, false) {
			a, ms, err := s.compare(ctx, &s.all, "events", q, round)
			if err != nil {
				return err
			}
			peers.add(q.name, float64(a.size()), ms[0], ms[1])
		}
		for _, q := range s.year.questions(round, true) {
			a, short, err := s.compare(ctx, &s.tenth, "tenth", q, round)
			if err != nil {
				return err
			}
			b, long, err := s.compare(ctx, &s.all, "events", q, round)
			if err != nil {
				return err
			}
			if err := a.differs(b); err != nil && !q.newest {
				return fmt.Errorf("ask the first tenth and the whole year for %s: %w", q.name, err)
			}
			growth.add(q.name, float64(b.size()), short[0], long[0], short[1], long[1])
		}
	}
	peers.print("With everything local, in ms", "entries | Exonode | PostgreSQL | ratio", func(c []series) string {
		return fmt.Sprintf("%s | %.1f | %.1f | %.2f", c[0].whole(), c[1].median(), c[2].median(), c[1].median()/c[2].median())
	})
	growth.print("The same answer from a tenth of the events and from all, in ms",
		"entries | Exonode, a tenth | Exonode, all | ratio | PostgreSQL, a tenth | PostgreSQL, all", func(c []series) string {
			return fmt.Sprintf("%s | %.1f | %.1f | %.2f | %.1f | %.1f",
				c[0].whole(), c[1].median(), c[2].median(), c[2].median()/c[1].median(), c[3].median(), c[4].median())
		})
	return s.printLedger(&s.all)
}

// measureEvicted lets a copy of the node evict, so that the original stays as it is for later runs.
func (s *survey) measureEvicted(ctx context.Context) (err error) {
	usage, err := s.all.settle(ctx, nil)
	if err := errors.Join(err, s.all.Close(), s.tenth.Close()); err != nil {
		return err
	}
	fmt.Fprintln(os.Stderr, "evicting")
	n := &node{binary: s.all.binary, dir: filepath.Join(s.scratch, "evicted")}
	b := new(bucket)
	defer func() { err = errors.Join(err, n.Close(), b.Close()) }()
	if out, err := exec.CommandContext(ctx, "cp", "-a", s.all.dir, n.dir).CombinedOutput(); err != nil {
		return fmt.Errorf("copy the node: %w\n%s", err, out)
	}
	if n.env, err = b.start(ctx, filepath.Join(s.s3Tools, "minio"), filepath.Join(s.scratch, "minio")); err != nil {
		return err
	}
	window := usage.Compressed.Bytes * 52 / 1000 // a little more than the last 5%
	args := []string{"--archive", "s3://archive", "--local-window", fmt.Sprint(window/1000, "KB")}
	// cold empties the node's caches, and waits until the node has evicted, and has stopped reading segments by itself.
	cold := func() error {
		if err := n.restart(ctx, args...); err != nil {
			return err
		}
		b.requests.Store(0)
		usage, err = n.settle(ctx, func(u *api.DiskUsage) bool {
			return b.requests.Swap(0) == 0 && (u.Archived.Entries >= uint64(s.year)*95/100 || u.Compressed.Bytes <= window)
		})
		b.bytes.Store(0)
		return err
	}
	var table figures
	for round := 1; round <= s.rounds; round++ {
		for _, q := range s.year.questions(round, false) {
			if err := cold(); err != nil {
				return fmt.Errorf("evict: %w", err)
			}
			fmt.Fprintf(os.Stderr, "[%d/%d] evicted: %s\n", round, s.rounds, q.name)
			a, ms, err := s.compare(ctx, n, "events", q, round)
			requests := float64(b.requests.Load())
			kib := float64(b.bytes.Load()) / 1024
			read := a
			if err == nil && q.ip != "" { // the node must read every entry that passes the other filters
				read, err = n.ask(ctx, question{Filter: q.Filter})
			}
			if err != nil {
				return err
			}
			needed := 0
			for _, e := range read.entries {
				if e.sequence < int64(usage.Archived.Entries) {
					needed++
				}
			}
			if err := cold(); err != nil {
				return fmt.Errorf("restart: %w", err)
			}
			b.delay.Store(int64(s.delay))
			_, delayed, err := s.compare(ctx, n, "events", q, round)
			b.delay.Store(0)
			if err != nil {
				return err
			}
			table.add(q.name, float64(a.size()), float64(needed), ms[0], requests, kib, kib/float64(max(needed, 1)), delayed[0])
		}
	}
	table.print(fmt.Sprintf("With %.1f%% of the entries evicted to MinIO, each time after a restart", 100*float64(usage.Archived.Entries)/float64(s.year)),
		"entries | evicted entries to read | ms | requests | KiB | KiB per entry to read | the same, at most | ms with a delay of "+s.delay.String(), func(c []series) string {
			return fmt.Sprintf("%s | %s | %.1f | %s | %s | %s | %s | %.1f",
				c[0].whole(), c[1].whole(), c[2].median(), c[3].whole(), c[4].whole(), c[5].whole(), series{slices.Max(c[5])}.whole(), c[6].median())
		})
	return s.printLedger(n)
}

func (s *survey) printLedger(n *node) error {
	size, err := readAll(filepath.Join(n.dir, "data", "ledger"))
	if err == nil {
		fmt.Printf("\nThe node's ledger takes %.0f bytes per event.\n", float64(size)/float64(s.year))
	}
	return err
}

// readAll reads all files in a directory, and returns their size. It skips those that a server removes meanwhile.
func readAll(dir string) (size int64, _ error) {
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			var n int64
			n, err = readFile(path)
			size += n
		}
		if errors.Is(err, fs.ErrNotExist) && path != dir {
			return nil
		}
		return err
	})
	return size, err
}

// readFile reads a file, and returns how many bytes it has read.
func readFile(path string) (int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return io.Copy(io.Discard, f)
}
