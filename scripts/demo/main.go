// Command demo demonstrates a cluster. It starts three nodes on this machine, submits the history
// of a git repository through all of them, kills the leader halfway, continues, damages an entry
// that the node then repairs, and verifies the chain on every node. `make demo` runs it.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/schollz/progressbar/v3"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/timing/wait"
)

func main() {
	var d demo
	flag.StringVar(&d.binary, "binary", "bin/exonode", "exonode program to run")
	flag.StringVar(&d.repo, "repo", ".", "git repository with the history to submit")
	flag.StringVar(&d.dir, "dir", "", "directory for the cluster (default: a temporary one)")
	flag.BoolVar(&d.exit, "exit", false, "stop the cluster at the end")
	flag.StringVar(&d.python, "python", "", "Python verifier for an export, a checkpoint and a receipt (scripts/verify.py)")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := d.run(ctx); err != nil {
		if errors.Is(err, context.Canceled) {
			err = errors.New("interrupted")
		}
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

// kind is the event kind that the demo registers. Each event is a commit.
const kind = "git.commit"

// schema is the JSON Schema of its payload.
const schema = `{
  "type": "object",
  "required": ["commit", "tree", "parents", "author", "authored_at", "message"],
  "properties": {
    "commit": {"type": "string", "pattern": "^[0-9a-f]{40,64}$"},
    "tree": {"type": "string", "pattern": "^[0-9a-f]{40,64}$"},
    "parents": {"type": "array", "items": {"type": "string"}},
    "author": {"type": "string"},
    "authored_at": {"type": "string", "format": "date-time"},
    "message": {"type": "string"}
  }
}`

type demo struct {
	binary, repo, dir string
	python            string
	exit              bool

	lab     *lab.Lab
	admin   *client.Client
	commits []commit
	source  string
}

// commit is the payload of one event.
type commit struct {
	Commit     string   `json:"commit"`
	Tree       string   `json:"tree"`
	Parents    []string `json:"parents"`
	Author     string   `json:"author"`
	AuthoredAt string   `json:"authored_at"`
	Message    string   `json:"message"`
}

func step(format string, args ...any) { fmt.Printf("\n▸ "+format+"\n", args...) }
func say(format string, args ...any)  { fmt.Printf("  "+format+"\n", args...) }

func (d *demo) run(ctx context.Context) (err error) {
	binary, err := filepath.Abs(d.binary)
	if err != nil {
		return err
	}
	if d.commits, err = history(ctx, d.repo); err != nil {
		return err
	}
	abs, err := filepath.Abs(d.repo)
	if err != nil {
		return err
	}
	d.source = "git:" + filepath.Base(abs)

	step("Starting three nodes")
	start := time.Now()
	if d.lab, err = lab.New(ctx, lab.Config{Binary: binary, Nodes: 3, Dir: d.dir, BasePort: 7480}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.lab.Close()) }()
	if err := d.lab.StartAll(ctx); err != nil {
		return err
	}
	if d.admin, err = client.New(client.Config{Addresses: d.lab.Addrs()}); err != nil {
		return err
	}
	defer d.admin.Close()
	say("the cluster formed in %v", time.Since(start).Round(10*time.Millisecond))
	for _, n := range d.lab.Nodes() {
		say("%s  API http://%s  log %s", n.Name, n.API, d.lab.LogFile(n.Name))
	}

	if err := d.submitAll(ctx); err != nil {
		return err
	}
	if err := d.repair(ctx); err != nil {
		return err
	}
	if err := d.check(ctx, binary); err != nil {
		return err
	}
	if d.python != "" {
		if err := d.checkPython(ctx, binary); err != nil {
			return err
		}
	}
	return d.linger(ctx)
}

// history returns all commits that are reachable from HEAD, oldest first.
func history(ctx context.Context, repo string) ([]commit, error) {
	const format = "%H%x00%T%x00%P%x00%an <%ae>%x00%aI%x00%B%x01"
	cmd := exec.CommandContext(ctx, "git", "-C", repo, "log", "--reverse", "--format="+format, "HEAD")
	out, err := cmd.Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			err = fmt.Errorf("%w: %s", err, strings.TrimSpace(string(exit.Stderr)))
		}
		return nil, fmt.Errorf("read the history of %s: %w", repo, err)
	}
	var commits []commit
	for _, entry := range strings.Split(string(out), "\x01") {
		f := strings.Split(strings.TrimLeft(entry, "\n"), "\x00")
		if len(f) != 6 {
			continue
		}
		commits = append(commits, commit{
			Commit: f[0], Tree: f[1], Parents: strings.Fields(f[2]), Author: f[3], AuthoredAt: f[4],
			Message: strings.TrimSpace(strings.ToValidUTF8(f[5], "\uFFFD")),
		})
	}
	if len(commits) == 0 {
		return nil, fmt.Errorf("the history of %s is empty", repo)
	}
	return commits, nil
}

// event returns the event for a commit. Its id is the commit's hash, so submitting it again has no
// effect.
func (d *demo) event(c *commit) (chain.Event, error) {
	if c.Parents == nil {
		c.Parents = []string{}
	}
	payload, err := json.Marshal(c)
	if err != nil {
		return chain.Event{}, err
	}
	return chain.Event{
		Workspace: "default", Source: d.source, ID: c.Commit, Kind: kind, Subject: c.Commit[:12],
		Payload: payload, ContentType: "application/json",
	}, nil
}

// submitAll submits all commits, a third of them to each node. It kills the leader while half of
// them are being submitted.
func (d *demo) submitAll(ctx context.Context) error {
	seq, err := d.admin.RegisterKind(ctx, kind, "", schema)
	if err != nil {
		return fmt.Errorf("register %s: %w", kind, err)
	}
	step("Submitting %d commits of %s through all three nodes", len(d.commits), d.repo)
	say("registered kind %s as entry %d", kind, seq)

	bar := progress(len(d.commits))
	var acked atomic.Int64
	var gap pause
	h := &halfTime{at: int64(len(d.commits)+1) / 2, reached: make(chan struct{}), over: make(chan struct{})}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	start := time.Now()
	for i := range d.lab.Nodes() {
		wg.Go(func() {
			if err := d.submitShare(ctx, i, h, func() {
				gap.end()
				if acked.Add(1) == max(1, h.at/2) {
					close(h.reached)
				}
				_ = bar.Add(1) // a broken terminal doesn't stop the demo
			}); err != nil {
				cancel(err)
			}
		})
	}
	var victim string
	var before int64
	wg.Go(func() {
		select {
		case <-h.reached:
		case <-ctx.Done():
			return
		}
		var err error
		before = acked.Load()
		if victim, err = d.killLeader(ctx); err != nil {
			cancel(err)
		}
		close(h.over)
	})
	wg.Wait()
	_ = bar.Finish()
	fmt.Println()
	if err := context.Cause(ctx); err != nil {
		return err
	}
	say("killed the leader %s (SIGKILL) with %d commits acknowledged and up to %d in flight", victim, before, h.at-before)
	say("writes paused for %v, until the other nodes had a new leader", gap.longest.Round(time.Millisecond))
	say("%d commits acknowledged in %v; a quorum has synced each of them to disk", acked.Load(), time.Since(start).Round(time.Millisecond))

	step("Restarting %s", victim)
	restarted := time.Now()
	if err := d.lab.Start(victim); err != nil {
		return err
	}
	wait, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	if err := d.lab.WaitReady(wait, victim); err != nil {
		return err
	}
	say("it recovered from its own disk and caught up in %v", time.Since(restarted).Round(10*time.Millisecond))
	return nil
}

// pause measures the longest time between two acknowledgements.
type pause struct {
	mu      sync.Mutex
	last    time.Time
	longest time.Duration
}

// end ends a pause: an event was acknowledged.
func (p *pause) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if !p.last.IsZero() {
		p.longest = max(p.longest, now.Sub(p.last))
	}
	p.last = now
}

// halfTime lets the first half of the events pass, and holds the others until the leader is dead.
// The leader is killed when a quarter is acknowledged, so other events are in flight then.
type halfTime struct {
	at            int64
	sent          atomic.Int64
	reached, over chan struct{}
}

func (h *halfTime) pass(ctx context.Context) {
	if h.sent.Add(1) <= h.at {
		return
	}
	select {
	case <-h.over:
	case <-ctx.Done():
	}
}

// submitShare submits every third commit, starting with commit i and node i. If that node dies, the
// client continues with another one.
func (d *demo) submitShare(ctx context.Context, i int, h *halfTime, acked func()) error {
	addrs := d.lab.Addrs()
	c, err := client.New(client.Config{Addresses: append(addrs[i:len(addrs):len(addrs)], addrs[:i]...)})
	if err != nil {
		return err
	}
	defer c.Close()
	events := func(yield func(chain.Event, error) bool) {
		for k := i; k < len(d.commits); k += len(addrs) {
			h.pass(ctx)
			if !yield(d.event(&d.commits[k])) {
				return
			}
		}
	}
	_, err = c.Pump(ctx, events, client.PumpOptions{Window: 64, Acked: func(index uint64, _ client.Ack, err error) error {
		if err != nil {
			return fmt.Errorf("commit %s: %w", d.commits[i+int(index)*len(addrs)].Commit[:12], err)
		}
		acked()
		return nil
	}})
	return err
}

// killLeader kills the leader, and returns its name. It waits for an election that is under way.
func (d *demo) killLeader(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		members, err := d.admin.Members(ctx)
		if err != nil {
			return "", fmt.Errorf("find the leader: %w", err)
		}
		for _, m := range members {
			if m.Leader {
				return m.Name, d.lab.Kill(m.Name)
			}
		}
		if !wait.For(ctx, 50*time.Millisecond) {
			return "", errors.New("the cluster has no leader")
		}
	}
}

// check verifies the chain of every node, and checks that it contains each commit once.
func (d *demo) check(ctx context.Context, binary string) error {
	step("Verifying the chain on every node (it may grow meanwhile: nodes seal checkpoints)")
	first := d.lab.Nodes()[0]
	reference, err := d.admin.On(first.API)
	if err != nil {
		return err
	}
	for _, n := range d.lab.Nodes() {
		v, err := verify(ctx, binary, n.API)
		if err != nil {
			return fmt.Errorf("verify %s: %w", n.Name, err)
		}
		say("%s: %d entries are consistent, verified in %.2f s; the last has the hash %.16s…", n.Name, v.Size, v.Seconds, v.Hash)
		// The nodes may have different numbers of entries by now, so their heads can't be compared.
		last, err := reference.Get(ctx, v.Size-1)
		if err != nil {
			return fmt.Errorf("read entry %d: %w", v.Size-1, err)
		}
		if last.Hash != v.Hash {
			return fmt.Errorf("%s and %s have a different entry %d", first.Name, n.Name, v.Size-1)
		}
	}
	seen := make(map[string]int)
	for entry, err := range d.admin.List(ctx, client.ListQuery{Filter: chain.Filter{Kind: kind, Source: d.source}}) {
		if err != nil {
			return err
		}
		seen[entry.Header.ID]++
	}
	for _, c := range d.commits {
		if n := seen[c.Commit]; n != 1 {
			return fmt.Errorf("commit %s is in the chain %d times", c.Commit, n)
		}
	}
	say("the chain contains each of the %d commits exactly once", len(d.commits))
	return nil
}

// verification is a part of the output of exonode verify.
type verification struct {
	Size    uint64     `json:"size"`
	Hash    chain.Hash `json:"hash"`
	Seconds float64    `json:"seconds"`
}

// verify runs exonode verify on the chain of one node.
func verify(ctx context.Context, binary, addr string) (v verification, err error) {
	cmd := exec.CommandContext(ctx, binary, "verify", "--addr", addr, "--output", "json")
	cmd.Env = lab.Environment()
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return v, fmt.Errorf("%w\n%s", err, out)
	}
	err = json.Unmarshal(out, &v)
	return v, err
}

// checkPython uses an independent verifier to check what an outsider gets: exports in both formats,
// a checkpoint, a receipt, and the policy for them. Then it damages an export, which the verifier
// must reject.
func (d *demo) checkPython(ctx context.Context, binary string) (err error) {
	step("Verifying with %s", d.python)
	dir, err := os.MkdirTemp("", "exonode-demo-python-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	file := func(name string) string { return filepath.Join(dir, name) }
	exonode := func(args ...string) ([]byte, error) {
		cmd := exec.CommandContext(ctx, binary, append(args, "--addr", strings.Join(d.lab.Addrs(), ","))...)
		cmd.Env = lab.Environment()
		cmd.Stderr = os.Stderr
		out, err := cmd.Output()
		if err != nil {
			return nil, fmt.Errorf("exonode %s: %w", args[0], err)
		}
		return out, nil
	}
	// The exports must contain everything that the checkpoint covers, so wait until their node has
	// caught up.
	node := d.lab.Nodes()[0].API
	middle := len(d.commits) / 2
	for _, args := range [][]string{
		{"receipt", fmt.Sprint(middle), "--envelope", "--out", file("entry.tlog-proof")},
		{"checkpoint"},
		{"export", "--format", "jsonl", "--out", file("chain.jsonl"), "--node", node},
		{"export", "--format", "binary", "--out", file("chain.bin"), "--node", node},
		{"trust", "export", "--out", file("policy.txt")}, // last, so that it has the keys of all cosigners
	} {
		out, err := exonode(args...)
		if err != nil {
			return err
		}
		if args[0] == "checkpoint" {
			_, err := d.head(ctx, node)
			if err := errors.Join(err, os.WriteFile(file("checkpoint.txt"), out, 0o600)); err != nil {
				return err
			}
		}
	}
	start := time.Now()
	verify := func(args ...string) ([]byte, error) {
		return exec.CommandContext(ctx, "python3", append([]string{d.python}, args...)...).CombinedOutput()
	}
	for _, args := range [][]string{
		{file("chain.jsonl")},
		{file("chain.bin"), "--checkpoint", file("checkpoint.txt"), "--receipt", file("entry.tlog-proof"), "--trust", file("policy.txt")},
	} {
		out, err := verify(args...)
		if err != nil {
			return fmt.Errorf("%s: %w\n%s", d.python, err, out)
		}
		say("%s: %s", filepath.Base(args[0]), strings.ReplaceAll(strings.TrimSpace(string(out)), "\n", "\n      "))
	}
	took := time.Since(start)

	b, err := os.ReadFile(file("chain.bin"))
	if err != nil {
		return err
	}
	b[len(b)/2] ^= 1
	if err := os.WriteFile(file("chain.bin"), b, 0o600); err != nil {
		return err
	}
	out, err := verify(file("chain.bin"))
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 1 || !strings.HasPrefix(string(out), "verify.py: entry ") {
		return fmt.Errorf("%s does not identify the bad entry in a damaged export: %v\n%s", d.python, err, out)
	}
	say("after flipping one bit: %s", strings.TrimSpace(string(out)))
	say("verified both exports in %v", took.Round(10*time.Millisecond))
	return nil
}

// head returns a node's head, once the node has everything that was in the cluster at the time of the call.
func (d *demo) head(ctx context.Context, addr string) (client.Head, error) {
	r, err := d.admin.On(addr)
	if err != nil {
		return client.Head{}, err
	}
	return r.Head(ctx)
}

// linger keeps the cluster running until the program is interrupted.
func (d *demo) linger(ctx context.Context) error {
	if d.exit {
		step("Done; stopping the cluster")
		return nil
	}
	addrs := strings.Join(d.lab.Addrs(), ",")
	step("The cluster is running. Try these commands in another terminal:")
	say("export EXONODE_ADDR=%s", addrs)
	say("%s status", d.binary)
	say("%s verify", d.binary)
	say("%s list --kind %s --limit 5", d.binary, kind)
	say("%s tail", d.binary)
	say("%s submit --kind artifact.store --source me --data '{\"hash\":\"abc\",\"size\":3,\"content_type\":\"text/plain\"}'", d.binary)
	say("Press Ctrl-C to stop it.")
	select {
	case <-ctx.Done():
	case e := <-d.lab.Ended():
		return fmt.Errorf("%s ended: %w; its log is %s", e.Name, e.Err, e.Log)
	}
	fmt.Println("\nstopping")
	return nil
}

// progress returns a progress bar, which is only visible on a terminal.
func progress(n int) *progressbar.ProgressBar {
	var w io.Writer = io.Discard
	if isatty.IsTerminal(os.Stderr.Fd()) {
		w = os.Stderr
	}
	return progressbar.NewOptions(n, progressbar.OptionSetWriter(w), progressbar.OptionSetDescription("  commits"),
		progressbar.OptionShowCount(), progressbar.OptionSetWidth(40))
}
