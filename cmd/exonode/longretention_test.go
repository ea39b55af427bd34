package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/test/kit/level"
)

const (
	oneDay = 24 * time.Hour
	// stride is how far the clocks advance at a time. A jump of over a week would pause expiry.
	stride = 6 * oneDay

	thirteenPolicy = `environment: development
approvals:
  - {kind: app.wire, roles: [approver], ttl: 90d}
retain:
  - {what: "app.*", for: 365d}
  - {what: app.will, for: forever}
  - {what: "debug/*", for: 31d}
  - {what: debug/app.wire, for: 31d}
`
)

// TestThirteenMonths runs three nodes and an archive for 396 days of an injected clock, with expiry, holds and a
// redaction. The right payloads must then be in no file, and all others must still be there. It takes a minute,
// so make test-full leaves it to .ci/nightly scripts.
func TestThirteenMonths(t *testing.T) {
	level.Nightly(t, "scripts")
	t.Parallel()
	y := newYears(t)
	y.run("trust", "export", "--out", y.in("trust.txt"))
	y.run("hold", "add", "--id", "lasting", "--workspace", "legal", "--reason", "case 1")
	y.run("hold", "add", "--id", "released", "--workspace", "debug", "--source", "suspect", "--reason", "case 2")

	y.submit("default", "shop", "app.will", 0)
	first := y.submit("default", "shop", "app.order", 365)
	y.run("receipt", fmt.Sprint(first.seq), "--envelope", "--out", y.in("receipt"))
	y.run("request", "approve", fmt.Sprint(y.submit("default", "bank", "app.wire", 365).seq), "--yes")
	y.run("request", "withdraw", fmt.Sprint(y.submit("debug", "bank", "app.wire", 31).seq), "--reason", "a mistake")
	y.call("debug", 31)
	redacted, suspect := y.submit("default", "shop", "other.note", 0), y.submit("debug", "suspect", "other.trace", 0)
	// This hold lists an entry, and then a call's arguments with their copy in the outcome.
	y.run("hold", "add", "--id", "listed", "--text", y.submit("debug", "shop", "other.trace", 0).text, "--reason", "case 3")
	y.call("debug", 0)
	y.run("hold", "add", "--id", "listed", "--kind", "shell.exec", "--text", y.all[len(y.all)-1].text, "--reason", "case 3")
	y.run("backup", "--out", y.in("first.backup"))

	for step := 1; step <= 66; step++ {
		y.advance(stride)
		y.submit("default", "shop", "app.order", 365)
		y.submit("legal", "shop", "app.order", 0)
		y.submit("debug", "shop", "other.trace", 31)
		y.submit("debug", "shop", "app.order", 365) // neither item is narrower, so the longer period applies
		y.fill(65)
		switch step {
		case 10:
			y.run("redact", fmt.Sprint(redacted.seq), "--reason", "asked", "--yes")
			redacted.redacted = true
			y.run("export", "--format", "binary", "--out", y.in("early.bin"))
		case 20:
			y.nodes[2].end() // it misses sweeps, and catches up from a manifest
		case 28:
			y.nodes[2] = y.start(y.nodes[2].cfg)
		case 30:
			y.run("get", fmt.Sprint(suspect.seq), "--payload")
			y.run("hold", "release", "released", "--reason", "closed")
			suspect.days = 31
		case 58:
			y.submit("debug", "bank", "app.wire", 0) // still pending at the end
		}
	}
	y.check()
	if !y.archived {
		t.Error("no payload that stays is in a compressed object of the archive")
	}
	y.says("expired", "get", fmt.Sprint(first.seq))
	y.says(`"expired": true`, "get", fmt.Sprint(first.seq), "-o", "json")
	y.says(",true,\n", "list", "--from", fmt.Sprint(first.seq), "--limit", "1", "-o", "csv")
	y.says("[expired]", "list", "--kind", "app.order", "--workspace", "default", "--limit", "1000")
	if _, err := y.client.Append(y.ctx, first.event); api.CodeOf(err) != api.NotComparable {
		t.Errorf("a retry of an expired event: %v", err)
	}

	// After a jump, nothing expires until an operator agrees.
	y.advance(20 * oneDay)
	y.says("exonode expiry resume", "status")
	y.now -= 20 * oneDay
	y.checkVerify("verify", "--addr", y.nodes[0].APIAddr())
	y.now += 20 * oneDay
	y.run("expiry", "resume", "--reason", "the clocks are right")
	y.awaitSweep()

	// A new node, and a restore from a backup whose first part has payloads that have expired since.
	joiner := y.nodes[0].cfg
	joiner.DataDir, joiner.Name, joiner.Listen.Peer = y.in("n4"), "n4", "127.0.0.1:0"
	y.nodes = append(y.nodes, y.start(joiner))
	y.check()
	y.run("backup", "--after", y.in("first.backup"), "--out", y.in("second.backup"))
	y.checkVerify("backup", "verify", y.in("first.backup"), y.in("second.backup"))
	y.run("restore", "--join", y.in("first.backup"), y.in("second.backup"), "--trust", y.in("trust.txt"), "--data-dir", y.in("restored"))
	y.checkFiles(y.in("restored"))

	y.run("receipt", "verify", y.in("receipt"), "--trust", y.in("trust.txt"))
	y.run("export", "--format", "binary", "--out", y.in("chain.bin"))
	y.run("audit", "report", "--from", "2020-01-01", "--to", "2100-01-01", "--payloads", "all", "--out", y.in("report"))
	if text := sure(os.ReadFile(y.in("report/report.md"))); !bytes.Contains(text, []byte("expired after 31 days")) {
		t.Errorf("the report doesn't name the short period:\n%s", text)
	}
	for _, n := range y.nodes {
		n.end()
	}
	t.Run("verify.py", func(t *testing.T) {
		want := fmt.Sprintf("expired: %d payloads", y.expired())
		if out, err := verifyPy(t, y.in("chain.bin"), "--receipt", y.in("receipt"), "--trust", y.in("trust.txt")); err != nil || !strings.Contains(out, want) {
			t.Errorf("%v, want %q:\n%s", err, want, out)
		}
	})
	t.Run("forgeries", func(t *testing.T) { testForgedSweeps(t, y.in("early.bin"), y.in("trust.txt"), y.in("n?/keys/*.key")) })
}

// verifyPy runs scripts/verify.py, or skips the test if Python isn't installed.
func verifyPy(t *testing.T, args ...string) (string, error) {
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip(err)
	}
	out, err := exec.CommandContext(t.Context(), python, append([]string{"-B", "../../scripts/verify.py"}, args...)...).CombinedOutput()
	return string(out), err
}

// years is a cluster in this process whose clocks advance by days, and a model of its payloads.
type years struct {
	t      *testing.T
	ctx    context.Context
	dir    string
	nodes  []*yearsNode
	client *client.Client
	now    time.Duration // how far the clocks are ahead
	all    []*secret
	filled int
	// archived is set once a payload was found in the archive.
	archived bool
}

type yearsNode struct {
	*node.Node
	cfg node.Config
	end func() // stops the node
}

// secret is a payload, and what should become of it.
type secret struct {
	event chain.Event
	seq   uint64
	// text repeats itself, so that it only shows in a compressed file after decompression.
	text     string
	at       time.Duration
	days     int // 0 if it stays
	copies   int // the entries that have it
	redacted bool
}

func newYears(t *testing.T) *years {
	ctx, cancel := context.WithTimeout(t.Context(), 9*time.Minute)
	t.Cleanup(cancel)
	y := &years{t: t, ctx: ctx, dir: t.TempDir()}
	sure(0, os.WriteFile(y.in("policy.yaml"), []byte(thirteenPolicy), 0o600))
	sure(0, os.Mkdir(y.in("archive"), 0o700))
	y.run("init", "--policy", y.in("policy.yaml"), "--out", y.in("cluster.json"))
	seed, logs := sure(new(lab.Ports).Addr()), io.Discard
	if testing.Verbose() {
		logs = os.Stderr
	}
	for i := range 3 {
		name := fmt.Sprint("n", i+1)
		cfg := node.Config{
			DataDir: y.in(name), Cluster: sure(node.LoadClusterFile(y.in("cluster.json"))), Name: name, Version: "test",
			Listen: node.Listen{Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0"}, API: node.API{Listen: "127.0.0.1:0"},
			Discovery: node.Discovery{Seeds: []string{seed}, Expect: 3}, Timing: node.Loopback(),
			Checkpoints: node.Checkpoints{Interval: 20 * time.Millisecond},
			Storage:     node.Storage{Tiers: node.Tiers{SegmentAge: 30 * oneDay, Archive: y.in("archive"), Window: ledger.Window{Age: oneDay}}},
			// Without this safeguard, a leader adopts a clock that was set at once, and not after a minute.
			Chaos: true, Platform: node.Platform{Without: node.Without{Clocks: true}},
			Logger: slog.New(slog.NewTextHandler(logs, nil)), Fatal: func(err error) { t.Errorf("fatal: %v", err) },
		}
		if i == 0 {
			cfg.Listen.Peer = seed
		}
		y.nodes = append(y.nodes, y.launch(cfg))
	}
	for _, n := range y.nodes {
		y.ready(n)
	}
	y.client = sure(client.New(client.Config{Addresses: []string{y.nodes[0].APIAddr()}}))
	t.Cleanup(func() { y.client.Close() })
	return y
}

func (y *years) in(name string) string { return filepath.Join(y.dir, name) }

func (y *years) launch(cfg node.Config) *yearsNode {
	n := &yearsNode{Node: sure(node.New(cfg)), cfg: cfg}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	n.end = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			y.t.Errorf("%s stopped: %v", cfg.Name, err)
		}
	})
	y.t.Cleanup(n.end)
	return n
}

func (y *years) start(cfg node.Config) *yearsNode { return y.ready(y.launch(cfg)) }

// ready sets a node's clock, and waits until the node serves.
func (y *years) ready(n *yearsNode) *yearsNode {
	y.setClock(n)
	y.await(n, "its start", func(v *fsm.View) bool { return len(v.Trusted()) >= 3 && y.today(v.Head().Time) })
	return n
}

func (y *years) setClock(n *yearsNode) {
	sure(0, n.Faults().Apply(faults.Plan{Clock: faults.Clock{Offset: faults.Duration(y.now)}}))
}

// run runs a command against the first node, and returns its output.
func (y *years) run(args ...string) string {
	y.t.Helper()
	status, out := y.try(args...)
	if status != 0 {
		y.t.Fatalf("%v: exit status %d\n%s", args, status, out)
	}
	return out
}

func (y *years) try(args ...string) (int, string) {
	if command, _, _ := newApp(nil, nil, nil).Root().Find(args); len(y.nodes) > 0 && command.Flag("addr") != nil && !strings.Contains(strings.Join(args, " "), "--addr") {
		args = append(args, "--addr", y.nodes[0].APIAddr())
	}
	return runForged(y.t, args)
}

func (y *years) says(want string, args ...string) {
	y.t.Helper()
	if _, out := y.try(args...); !strings.Contains(out, want) {
		y.t.Errorf("%v doesn't say %q:\n%s", args, want, out)
	}
}

func (y *years) newSecret(days int) *secret {
	s := &secret{text: strings.Repeat(fmt.Sprintf("secret-%04d-", len(y.all)), 20), at: y.now, days: days, copies: 1}
	y.all = append(y.all, s)
	return s
}

// submit submits an event whose payload should expire after some days. If it needs approval, seq is its request.
func (y *years) submit(workspace, source, kind string, days int) *secret {
	y.t.Helper()
	s := y.newSecret(days)
	s.event = chain.Event{Workspace: workspace, Source: source, Kind: kind, ID: fmt.Sprint(len(y.all)), Payload: fmt.Appendf(nil, `{"text":%q}`, s.text)}
	ack, err := y.client.Append(y.ctx, s.event)
	s.seq = ack.Sequence
	if api.CodeOf(err) == api.Escalated {
		s.seq = api.AsError(err).Sequence
		if workspace == "default" {
			s.copies++ // the test approves it
		}
	} else if err != nil {
		y.t.Fatal(err)
	}
	return s
}

// call makes a guarded call. Its arguments are in the call's entry and in the outcome.
func (y *years) call(workspace string, days int) {
	s := y.newSecret(days)
	s.copies = 2
	action := client.Action{Workspace: workspace, Source: "agent", Kind: "shell.exec", Arguments: fmt.Appendf(nil, `{"command":%q}`, s.text)}
	if err := y.client.Do(y.ctx, action, func(context.Context) (client.Outcome, error) {
		return client.Outcome{Payload: fmt.Appendf(nil, `{"command":%q,"exit_code":0,"execution_time_ms":1}`, s.text)}, nil
	}); err != nil {
		y.t.Fatal(err)
	}
}

// fill submits events that never expire. Nodes keep the newest 4,096 entries on disk, whatever their window is.
func (y *years) fill(n int) {
	var events []chain.Event
	for range n {
		y.filled++
		events = append(events, chain.Event{Workspace: "w", Source: "s", Kind: "other.fill", ID: fmt.Sprint(y.filled)})
	}
	for _, r := range y.client.AppendBatch(y.ctx, events) {
		sure(0, r.Err)
	}
}

// await waits until a node's state satisfies a condition.
func (y *years) await(n *yearsNode, what string, done func(*fsm.View) bool) {
	y.t.Helper()
	for {
		grown := n.Grown(n.View().Head().Size)
		if done(n.View()) {
			return
		}
		select {
		case <-grown:
		case <-y.ctx.Done():
			y.t.Fatalf("day %d: waited in vain for %s", y.now/oneDay, what)
		}
	}
}

// advance sets all clocks forward, and waits until the idle cluster has recorded the new time by itself.
func (y *years) advance(d time.Duration) {
	y.t.Helper()
	y.now += d
	for _, n := range y.nodes {
		y.setClock(n)
	}
	y.await(y.nodes[0], "checkpoints", func(v *fsm.View) bool { return y.today(v.Gates().Covered()) })
	if d == stride && y.now > 31*oneDay {
		y.awaitSweep()
	} else if d == stride && y.nodes[0].View().Expiry() != nil {
		y.t.Errorf("day %d: a sweep, although nothing is due", y.now/oneDay)
	}
}

func (y *years) today(at int64) bool { return at > time.Now().Add(y.now-oneDay).UnixNano() }

func (y *years) awaitSweep() {
	y.t.Helper()
	y.await(y.nodes[0], "a sweep", func(v *fsm.View) bool {
		sweeps := v.Expiry().Sweeps()
		return len(sweeps) > 0 && y.today(sweeps[len(sweeps)-1].Clock)
	})
}

func (y *years) hasExpired(s *secret) bool {
	return s.days != 0 && y.now-s.at > time.Duration(s.days)*oneDay
}

// expired returns the number of envelopes that should have expired.
func (y *years) expired() (n int) {
	for _, s := range y.all {
		if y.hasExpired(s) {
			n += s.copies
		}
	}
	return n
}

// check waits until all nodes say that they have erased what they should, and checks their files and chains.
func (y *years) check() {
	y.t.Helper()
	var sweep uint64
	for e, err := range y.client.List(y.ctx, client.ListQuery{Filter: chain.Filter{Kind: chain.ExpireKind}}) {
		sweep = sure(e, err).Sequence
	}
	for pending := true; pending; {
		members, err := y.client.Purged(y.ctx, sweep) // it waits for a moment
		if err != nil {
			y.t.Fatal(err)
		}
		pending = len(members) < len(y.nodes)
		for _, m := range members {
			pending = pending || m.Gone.IsZero()
		}
	}
	for _, n := range y.nodes {
		y.checkFiles(n.cfg.DataDir, y.in("archive"))
		y.checkVerify("verify", "--addr", n.APIAddr(), "--trust", y.in("trust.txt"))
	}
}

func (y *years) checkVerify(args ...string) {
	y.t.Helper()
	var out bytes.Buffer
	status := run(y.ctx, append(args, "-o", "json"), strings.NewReader(""), &out, io.Discard)
	var got struct{ Expired, Redacted int }
	if err := json.Unmarshal(out.Bytes(), &got); status != 0 || err != nil || got.Expired != y.expired() || got.Redacted != 1 {
		y.t.Errorf("%v: exit status %d, want %d expired and 1 redacted:\n%s", args, status, y.expired(), &out)
	}
}

// checkFiles checks that some directories together have exactly the payloads that should stay.
func (y *years) checkFiles(dirs ...string) {
	y.t.Helper()
	contents := make(map[string][]byte)
	for _, dir := range dirs {
		_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
			raw, _ := os.ReadFile(path) // it may be a directory, or deleted by now
			contents[path] = append(bytes.TrimRight(raw, "\x00"), decompressed(raw)...)
			return nil
		})
	}
	for i, s := range y.all {
		var found []string
		for path, content := range contents {
			if bytes.Contains(content, []byte(s.text)) {
				found, y.archived = append(found, path), y.archived || strings.HasPrefix(path, y.in("archive"))
			}
		}
		if gone := s.redacted || y.hasExpired(s); gone != (len(found) == 0) {
			y.t.Errorf("%v: payload %d (entry %d, day %d) should be gone: %v, but is in %v", dirs, i, s.seq, s.at/oneDay, gone, found)
		}
	}
}

// decompressed returns the contents of all zstd frames anywhere in a file.
func decompressed(raw []byte) []byte {
	var all bytes.Buffer
	d := sure(zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)))
	defer d.Close()
	for magic := []byte{0x28, 0xb5, 0x2f, 0xfd}; bytes.Contains(raw, magic); raw = raw[1:] {
		raw = raw[bytes.Index(raw, magic):]
		if d.Reset(bytes.NewReader(raw)) == nil {
			_, _ = all.ReadFrom(d) // it fails at the bytes after the frame
		}
	}
	return all.Bytes()
}
