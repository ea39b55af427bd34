package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/ledger/losses"
)

// TestLoss loses data that only the archive had, and records that: first some payloads of applications, and then the
// whole archive.
func TestLoss(t *testing.T) {
	t.Parallel()
	var later []string
	c := startCluster(t, lab.Config{
		NodeArgs: func(lab.Node) []string { return later },
		Archive:  true, Args: append([]string{"--local-window", "1s"}, shortLogs...),
		Policy: []byte("environment: development\noverrides: [{kind: chain.redact, at_least: escalate}]"),
	})
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	c.final("n1", c.appendOne("settled").Sequence+1) // the nodes' own entries come before the next ones
	c.pump("old", 3000, 100)
	c.evictSoFar("first")
	_, err := c.client.RecordLoss(c.ctx, "a pretext", chain.Loss{First: 100, Last: 200})
	if api.CodeOf(err) != api.Precondition {
		t.Errorf("a loss without a fault: %v", err)
	}

	// A request can't be approved once the data is back.
	c.damageLargest("*.payloads")
	c.cli(1, "n1", "cluster", "scrub")
	stale := c.request(c.cli(6, "n1", "cluster", "record-loss", "--reason", "too early", "--yes"))
	c.damageLargest("*.payloads") // flips the same bit
	c.cli(0, "n1", "cluster", "refill-archive")
	c.contains(c.cli(1, "n1", "request", "approve", stale, "--yes"), "is not lost")
	c.cli(0, "n1", "request", "reject", stale, "--reason", "it is back", "--yes")

	c.damageLargest("*.payloads")
	lost := c.recordLoss()[0]
	recorded := fmt.Sprintf("as entry %d records", lost.Entry)
	c.evictSoFar("second")
	c.contains(c.cli(0, "n2", "get", fmt.Sprint(lost.First)), "lost, "+recorded)
	if out := c.cli(0, "n2", "get", fmt.Sprint(lost.First), "-o", "json"); strings.Contains(out, "redacted") {
		t.Errorf("a lost payload is shown as redacted: %s", out)
	}
	for _, seq := range []uint64{lost.Last, lost.Last + 1} { // the first stays lost
		c.cli(0, "n1", "request", "approve", c.request(c.cli(6, "n1", "redact", fmt.Sprint(seq), "--reason", "a test", "--yes")), "--yes")
		c.redact("n1", seq) // Raft's log loses its beginning
	}
	joiner, err := c.Add()
	must(t, err)
	c.client = c.newClient(0)
	c.start(joiner.Name)
	c.contains(c.cli(0, joiner.Name, "get", fmt.Sprint(lost.Last)), "lost, "+recorded)
	c.contains(c.cli(0, joiner.Name, "backup", "--out", in("backup")), "is lost", recorded)
	c.cli(0, "n1", "export", "--out", in("export"))
	c.contains(c.cli(0, "n2", "export", "--extract", "--to", fmt.Sprint(lost.Last+2), "--out", in("extract"), "-o", "json"),
		`"redacted": 1,`, fmt.Sprintf(`"lost": %d,`, lost.Last-lost.First+1), `"unexplained": []`)
	c.stop("n3")
	c.says(0, "restore", in("backup"), "--data-dir", in("restored"), "--cluster", in("cluster.json"))
	for _, out := range []string{
		c.cli(0, joiner.Name, "verify"), c.says(0, "verify", "--file", in("export")), c.says(0, "backup", "verify", in("backup")),
		c.says(0, "verify", "--data-dir", c.DataDir("n3")), c.says(0, "verify", "--data-dir", in("restored")),
	} {
		c.contains(out, "redacted   1\n", fmt.Sprintf("lost       %d, ", lost.Last-lost.First+1), recorded)
	}
	must(t, os.RemoveAll(filepath.Join(c.DataDir("n3"), "ledger", "db"))) // it rebuilds its indexes
	c.start("n3")
	c.final("n3", c.appendOne("rebuilt").Sequence+1)
	c.cli(0, "n1", "audit", "report", "--from", "2020-01-01", "--to", "2100-01-01", "--payloads", "all", "--out", in("report"))
	c.contains(string(contents(t, in("report/report.md"))), fmt.Sprintf("entries %d to %d are recorded as lost", lost.First, lost.Last))

	c.evictSoFar("third")
	objects, err := filepath.Glob(filepath.Join(c.Archive(), "*", "segments"))
	must(t, err)
	must(t, os.Rename(objects[0], in("deleted")))
	all := c.recordLoss()
	lost, recorded = all[len(all)-1], fmt.Sprintf("as entry %d records", all[0].Entry)
	must(t, os.Mkdir(in("forwarded"), 0o700))
	must(t, os.WriteFile(in("forward.yaml"), []byte("all: {directory: "+in("forwarded")+"}"), 0o600))
	later = []string{"--forward", in("forward.yaml")}
	for _, name := range c.running() {
		c.stop(name)
		c.start(name)
	}
	c.evictSoFar("fourth")
	c.final("n1", c.appendOne("signed").Sequence+1)
	c.await("forwarding from the end of the loss", func(context.Context) (bool, error) {
		files, err := filepath.Glob(in("forwarded/*.jsonl"))
		return len(files) > 0 && strings.HasPrefix(string(contents(t, files[0])), fmt.Sprintf(`{"sequence":%d,`, lost.Last+1)), err
	})
	if _, err := c.client.Get(c.ctx, 0); api.ReasonOf(err) != api.EntryLost || api.AsError(err).Sequence != lost.Last+1 {
		t.Errorf("read entry 0: %v", err)
	}
	if _, err := c.client.Append(c.ctx, testEvent("old", 0)); api.CodeOf(err) != api.NotComparable {
		t.Errorf("repeat a lost event: %v", err)
	}
	must(t, os.WriteFile(in("policy.yaml"), []byte("environment: development"), 0o600))
	c.cli(0, "n1", "policy", "amend", in("policy.yaml"), "--reason", "its entry is lost", "--yes")
	advice := regexp.MustCompile(`export --from (\d+)`).FindStringSubmatch(c.cli(1, "n1", "backup", "--out", in("impossible")))
	if advice == nil {
		t.Fatal("backup doesn't say what still works")
	}
	c.contains(c.cli(1, "n1", "export", "--out", in("impossible")), recorded, advice[0])
	c.cli(0, "n1", "export", "--from", advice[1], "--out", in("rest"))
	c.says(0, "verify", "--file", in("rest"))
	c.stop("n3")
	for _, out := range []string{c.cli(1, "n1", "verify"), c.says(1, "verify", "--data-dir", c.DataDir("n3"))} {
		c.contains(out, "lost for good", "entry 0 (lost)", recorded, fmt.Sprintf("links of entries %d to ", lost.Last+1))
	}
}

// evictSoFar returns once all nodes have evicted the entries that exist now.
func (c *cluster) evictSoFar(source string) {
	c.t.Helper()
	newest := fmt.Sprintf("%016d", c.appendOne(source).Sequence)
	for _, name := range c.running() { // files are named FIRST-LAST
		c.await(name+" to compress the segment", func(context.Context) (bool, error) {
			files := c.entryFiles(name, "*.headers")
			return len(files) > 0 && files[len(files)-1][17:33] >= newest, fmt.Errorf("it has %q", files)
		})
	}
	c.pump(source+"-filler", 4200, 10) // nodes keep the segments with the newest 4,096 entries
	for _, name := range c.running() {
		c.await(name+" to evict", func(context.Context) (bool, error) {
			files := append(c.entryFiles(name, "*.headers"), c.entryFiles(name, "*.data")...)
			return !slices.ContainsFunc(files, func(f string) bool { return f[:16] <= newest }), fmt.Errorf("it has %q", files)
		})
	}
}

// damageLargest flips a bit in the middle of the largest object that matches a pattern.
func (c *cluster) damageLargest(pattern string) {
	names, err := filepath.Glob(filepath.Join(c.Archive(), "*", "segments", pattern))
	must(c.t, err)
	var largest string
	var data []byte
	for _, name := range names {
		if b := contents(c.t, name); len(b) > len(data) && filepath.Base(name) < fmt.Sprintf("%016d", 3000) {
			largest, data = name, b
		}
	}
	data[len(data)/2] ^= 1
	must(c.t, os.WriteFile(largest, data, 0o600))
}

// recordLoss waits for the nodes to report a fault, records it with an approval, and waits until none reports it.
func (c *cluster) recordLoss() chain.Losses {
	c.t.Helper()
	faults := func(ctx context.Context) (reporting int, lost chain.Losses, err error) {
		status, err := c.client.ClusterStatus(ctx)
		var leader *api.StorageStatus
		var reports []*api.StorageStatus
		for _, m := range status.Members {
			if m.Leader {
				leader = m.Storage
			}
			reports = append(reports, m.Storage)
			if m.Storage == nil || m.Storage.Usage.Archive.Disagreement() != nil {
				reporting++
			}
		}
		return reporting, losses.Of(leader, reports), err
	}
	c.await("the fault", func(ctx context.Context) (bool, error) {
		reporting, lost, err := faults(ctx)
		return reporting == len(c.running()) && lost != nil, fmt.Errorf("%d nodes report %v: %w", reporting, lost, err)
	})
	out := c.cli(6, "n1", "cluster", "record-loss", "--reason", "no backup", "--yes")
	c.contains(out, "refill-archive", "Nothing is erased", "would be recorded as lost for good")
	request := c.request(out)
	c.contains(c.cli(0, "n1", "request", "show", request), "would be recorded as lost for good")
	number, err := strconv.ParseUint(request, 10, 64)
	must(c.t, err)
	c.contains(c.cli(0, "n1", "request", "show", request), "payloads of entries", "no backup")
	c.cli(0, "n1", "request", "approve", request, "--yes")
	c.await("the end of the fault", func(ctx context.Context) (bool, error) {
		reporting, lost, err := faults(ctx)
		return reporting == 0 && err == nil, fmt.Errorf("%d nodes report %v: %w", reporting, lost, err)
	})
	var newest chain.Losses
	for e, err := range c.client.List(c.ctx, client.ListQuery{Filter: chain.Filter{Kind: chain.LossKind}, From: number}) {
		must(c.t, err)
		newest, err = chain.ParseLosses(e.Envelope.Payload, e.Sequence)
		must(c.t, err)
		break
	}
	return newest
}

// request returns the number of the request that a command has named.
func (c *cluster) request(out string) string {
	c.t.Helper()
	m := regexp.MustCompile(`requires approval: request (\d+)`).FindStringSubmatch(out)
	if m == nil {
		c.t.Fatalf("no approval is required: %s", out)
	}
	return m[1]
}
