package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/internal/timing/wait"
)

const (
	// Every markEvery-th evicted event has markedSubject. They are four blocks apart, so no request can serve two of them.
	markEvery     = 1000
	markedSubject = "customer/7"
	// smallNode is the limit that a node gives Go's runtime if it has 256 MB.
	smallNode = "GOMEMLIMIT=192000000"
	// joinPatience limits the time in which a new node must get the whole chain.
	joinPatience = 15 * time.Minute
)

// evictAll has a node evict all that it may.
var evictAll = []string{"--archive", "s3://archive", "--local-window", "1KB"}

// distance measures work on evicted entries, with and without a delay before each answer of the object store.
type distance struct {
	year                  year
	rounds                int
	delay                 time.Duration
	binary, keep, s3Tools string
}

// site is a node and its bucket. All their files are in one directory.
type site struct {
	dir    string
	node   node
	bucket bucket
	// joined is the new node, once it has started.
	joined node
}

// job is a row of the table.
type job struct {
	name string
	// entries is the number of evicted entries that the job reads.
	entries int
	rounds  int
	run     func(context.Context, *site) error
}

// cost is what one run of a job has taken.
type cost struct{ seconds, requests, mib, peakMB float64 }

func (d *distance) evicted() int { return int(d.year) * 95 / 100 }

func (d *distance) marked() int { return d.evicted() / markEvery }

func (d *distance) event(i int) chain.Event {
	e := d.year.plainEvent(i)
	if i < d.evicted() && i%markEvery == markEvery-1 {
		e.Subject = markedSubject
	}
	return e
}

// run prints the table. Each measurement has its own copy of an evicted node and its bucket.
func (d *distance) run(ctx context.Context, binary, parent string) (err error) {
	if d.s3Tools == "" {
		fmt.Println("\nNothing was measured with a distant store: that needs MinIO, which make installs if it finds micromamba.")
		return nil
	}
	if d.binary, err = exec.LookPath(binary); err != nil {
		return err
	}
	if d.binary, err = filepath.Abs(d.binary); err != nil { // commands run in another directory
		return err
	}
	temp, err := outfile.NewTempDir(parent, "distant")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, temp.Remove()) }()
	original := filepath.Join(temp.Path, "original")
	if d.keep != "" {
		original = filepath.Join(d.keep, fmt.Sprint("distant-", d.year))
	}
	if err := loadOnce(original, func() error { return d.load(ctx, original) }); err != nil {
		return err
	}
	var table figures
	for _, j := range d.jobs() {
		for round := 1; round <= j.rounds; round++ {
			var costs [2]cost
			for i, delay := range []time.Duration{0, d.delay} {
				costs[i], err = d.measure(ctx, j, delay, original, filepath.Join(temp.Path, "copy"))
				if err != nil {
					return fmt.Errorf("measure %s with a delay of %v: %w", j.name, delay, err)
				}
				fmt.Fprintf(os.Stderr, "[%d/%d] %s, with a delay of %v: %.2f s\n", round, j.rounds, j.name, delay, costs[i].seconds)
			}
			near, far := costs[0], costs[1]
			table.add(j.name, float64(j.entries), near.seconds, far.seconds, far.requests, far.mib, max(near.peakMB, far.peakMB))
		}
	}
	title := fmt.Sprintf("With %s evicted to MinIO, cold caches, and a delay of %v per request", plural.Long(d.evicted(), "event"), d.delay)
	table.print(title, "entries | s without the delay | s with it | ratio | requests | per entry | MiB | node's peak MB", func(c []series) string {
		return fmt.Sprintf("%s | %.2f | %.2f | %.2f | %s | %.4f | %.1f | %.0f", c[0].whole(), c[1].median(), c[2].median(),
			c[2].median()/c[1].median(), c[3].whole(), c[3].median()/c[0].median(), c[4].median(), slices.Max(c[5]))
	})
	return nil
}

func (d *distance) jobs() []job {
	marked := d.marked()
	page := min(pageSize, marked)
	// command returns a job's function for a command that must report a number of entries.
	command := func(count func(report) bool, args ...string) func(context.Context, *site) error {
		return func(ctx context.Context, s *site) error {
			out, err := s.command(ctx, args...)
			if err != nil {
				return err
			}
			var r report
			if err := json.Unmarshal(out, &r); err != nil || !count(r) {
				return errors.Join(err, fmt.Errorf("exonode %s has not read the expected entries: %s", args[0], out))
			}
			return nil
		}
	}
	hasMarked := func(r report) bool { return r.Entries == marked }
	hasAll := func(r report) bool { return max(r.Entries, r.To) > int(d.year) }
	return []job{
		{"a page", page, d.rounds, func(ctx context.Context, s *site) error {
			return s.list(ctx, page, client.ListQuery{PageSize: page})
		}},
		{"a payload search", marked, d.rounds, func(ctx context.Context, s *site) error {
			return s.list(ctx, marked, client.ListQuery{PageSize: 1000, Filter: chain.Filter{Text: "without incident"}})
		}},
		{"an extract", marked, d.rounds, command(hasMarked, "export", "--subject", markedSubject, "--out", "extract.jsonl")},
		{"an erasure's preview", marked, d.rounds, command(hasMarked, "redact", "--subject", markedSubject, "--dry-run")},
		{"verify", d.evicted(), 1, command(hasAll, "verify")},
		{"backup", d.evicted(), 1, command(hasAll, "backup", "--out", "backup")},
		{"a new node", d.evicted(), 1, func(ctx context.Context, s *site) error { return s.join(ctx) }},
	}
}

// report has the fields of the commands' JSON that count entries.
type report struct{ Entries, To int }

// load fills a node, and lets it evict.
func (d *distance) load(ctx context.Context, dir string) (err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	s := d.site(dir)
	defer func() { err = errors.Join(err, s.Close()) }()
	if err := s.node.load(ctx, d.event, int(d.year)); err != nil {
		return err
	}
	return d.start(ctx, s)
}

func (d *distance) site(dir string) *site {
	return &site{dir: dir, node: node{binary: d.binary, dir: filepath.Join(dir, "node")}}
}

// start starts a site, and waits until its node has evicted, and has stopped reading segments by itself.
func (d *distance) start(ctx context.Context, s *site) error {
	env, err := s.bucket.start(ctx, filepath.Join(d.s3Tools, "minio"), filepath.Join(s.dir, "minio"))
	if err != nil {
		return err
	}
	s.node.env = append(env, smallNode)
	if err := s.node.restart(ctx, evictAll...); err != nil {
		return err
	}
	_, err = s.node.settle(ctx, func(u *api.DiskUsage) bool {
		return s.bucket.requests.Swap(0) == 0 && u.Archived.Entries >= uint64(d.evicted())
	})
	s.bucket.bytes.Store(0)
	return err
}

// measure runs a job on a copy of the original site, which it makes in dir.
func (d *distance) measure(ctx context.Context, j job, delay time.Duration, original, dir string) (c cost, err error) {
	s := d.site(dir)
	defer func() { err = errors.Join(err, s.Close(), os.RemoveAll(dir)) }()
	if out, err := exec.CommandContext(ctx, "cp", "-a", original, dir).CombinedOutput(); err != nil {
		return c, fmt.Errorf("copy the node and its bucket: %w\n%s", err, out)
	}
	if err := d.start(ctx, s); err != nil {
		return c, err
	}
	s.bucket.delay.Store(int64(delay))
	started := time.Now()
	if err := j.run(ctx, s); err != nil {
		return c, err
	}
	return cost{
		seconds:  time.Since(started).Seconds(),
		requests: float64(s.bucket.requests.Load()),
		mib:      float64(s.bucket.bytes.Load()) / (1 << 20),
		peakMB:   float64(max(s.node.peakMemory(), s.joined.peakMemory())) / 1e6,
	}, nil
}

// Close stops the nodes and the bucket.
func (s *site) Close() error {
	s.bucket.delay.Store(0)
	return errors.Join(s.joined.Close(), s.node.Close(), s.bucket.Close())
}

// list reads the first n entries of the marked subject that match a query.
func (s *site) list(ctx context.Context, n int, q client.ListQuery) error {
	q.Subject = markedSubject
	found := 0
	for _, err := range s.node.client.List(ctx, q) {
		if err != nil {
			return err
		}
		found++
		if found == n {
			return nil
		}
	}
	return fmt.Errorf("found %d entries, want %d", found, n)
}

// command runs a command against the node, in the site's directory, and returns its JSON.
func (s *site) command(ctx context.Context, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, s.node.binary, append(args, "--addr", s.node.addr, "-o", "json")...)
	cmd.Env = []string{"HOME=" + s.dir}
	cmd.Dir = s.dir
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("exonode %s: %w\n%s%s", args[0], err, out, &stderr)
	}
	return out, nil
}

// join starts a new node, and waits until it has the chain.
func (s *site) join(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, joinPatience)
	defer cancel()
	first, err := s.node.client.Status(ctx)
	if err != nil {
		return err
	}
	s.joined = node{processes: processes{env: s.node.env}, binary: s.node.binary, dir: filepath.Join(s.dir, "joined")}
	args := []string{"--cluster", s.node.clusterFile(), "--name", "n2", "--seeds", s.node.peerAddr}
	if err := s.joined.launch(append(args, evictAll...)); err != nil {
		return err
	}
	for wait.For(ctx, 100*time.Millisecond) {
		var status client.Status
		status, err = s.joined.client.Status(ctx)
		if err == nil && status.Head.Size >= first.Head.Size {
			return nil
		}
	}
	return errors.Join(err, fmt.Errorf("wait for the new node: %w", ctx.Err()))
}
