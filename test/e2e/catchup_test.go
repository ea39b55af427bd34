package e2e

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
)

// shortLogs makes raft's log as short as it gets. Space comes back in segments
// of 16 MiB, and within one what was truncated can still be read: a node that
// missed as much, and some hundred commands, needs a manifest.
var shortLogs = []string{"--snapshot-logs", "50", "--snapshot-bytes", "4096"}

// TestCatchUp has a follower catch up by manifest, after the others truncated
// the log that it would need: in peace, while the cluster goes on committing,
// and while the node that it fetches from is killed.
func TestCatchUp(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Args: shortLogs})
	c.pump("before", 2000, 100)

	c.catchUpQuietly()
	c.catchUpBusily()
	c.catchUpFromTwo()
	c.checkDisks()
}

func (c *cluster) catchUpQuietly() {
	t := c.t
	a := c.sendAway("quiet")
	a.load.stop()
	c.start(a.name)
	fetched, installs := a.checkFetched()
	t.Logf("%s had %d entries, and fetched %d for manifests of %v", a.name, a.size, fetched, installs)
	a.load.check()
}

func (c *cluster) catchUpBusily() {
	t := c.t
	a := c.sendAway("busy")
	c.start(a.name)
	a.load.progress(60) // it is ready, and takes part
	a.load.stop()
	fetched, installs := a.checkFetched()
	t.Logf("%s had %d entries, and fetched %d for manifests of %v while the cluster went on", a.name, a.size, fetched, installs)
	a.load.check()
}

func (c *cluster) catchUpFromTwo() {
	t := c.t
	a := c.sendAway("source")
	a.load.stop()
	// Enough to be interrupted.
	c.pump("large", 500, bulkSize)
	c.snapshots()
	// Nodes are asked in the order of their ids, the leader last where it is
	// known.
	up := c.running()
	slices.SortFunc(up, func(a, b string) int { return strings.Compare(c.ids[a], c.ids[b]) })
	source, leader := up[0], up[1]
	c.lead(leader, up...)
	missing := c.metric(leader, "exonode_chain_entries") - float64(a.size)
	must(t, c.Start(a.name))
	var before float64
	c.await("some entries to be fetched", func(ctx context.Context) (bool, error) {
		var err error
		before, err = c.tryMetric(ctx, a.name, fetchedMetric)
		return before > 0, err
	})
	c.kill(source)
	if before >= missing {
		t.Fatalf("%v of %v entries were fetched before %s was killed: too late", before, missing, source)
	}
	must(t, c.WaitReady(c.ctx, a.name))
	fetched, _ := a.checkFetched()
	if !strings.Contains(a.log(), "from "+c.ids[source]) {
		t.Fatalf("%s does not say that it lost %s while it fetched", a.name, source)
	}
	t.Logf("%s fetched %d entries; %s was killed after %v of them", a.name, fetched, source, before)
	c.start(source)
	c.checkIdentical()
}

const fetchedMetric = "exonode_catchup_fetched_entries_total"

// bulkSize is that of events of which some fill a segment.
const bulkSize = 48 << 10

// absence is that of a node that can only come back by a manifest.
type absence struct {
	c    *cluster
	name string
	// size is how many entries it has.
	size uint64
	// load is what the others get meanwhile.
	load *load
	// logged is how much it had logged when it left.
	logged int
}

// sendAway stops a follower and has the others truncate the log behind it.
func (c *cluster) sendAway(source string) *absence {
	c.t.Helper()
	a := &absence{c: c}
	leader := c.leader()
	for _, name := range c.running() {
		if name != leader {
			a.name = name
		}
	}
	c.stop(a.name)
	store, err := ledger.OpenReadOnly(c.DataDir(a.name)+"/ledger", ledger.Options{})
	must(c.t, err)
	a.size = store.Meta().Head.Size
	must(c.t, store.Close())
	a.logged = len(a.log())
	last := c.lastIndex(a.name)
	c.pump(source+"-bulk", 18*(1<<20)/bulkSize, bulkSize)
	a.load = c.startLoad(source, 6)
	c.truncated(last)
	return a
}

// truncated waits until no running node has a segment of its log any more that begins at
// or before an index: until then some of what follows there may still be sent.
func (c *cluster) truncated(index uint64) {
	c.t.Helper()
	c.await("the log to be truncated", func(context.Context) (bool, error) {
		for _, name := range c.running() {
			path, err := raftstore.WALPath(c.DataDir(name) + "/raft")
			if err != nil {
				return false, err
			}
			segments, err := filepath.Glob(path + "/*.wal")
			if err != nil || len(segments) == 0 {
				return false, fmt.Errorf("%s has no segments: %w", name, err)
			}
			// Sorted by the first index, twenty digits.
			first, err := strconv.ParseUint(filepath.Base(segments[0])[:20], 10, 64)
			if err != nil || first <= index {
				return false, fmt.Errorf("%s has log from %d on, want none up to %d: %w", name, first, index, err)
			}
		}
		return true, nil
	})
}

// lastIndex returns where a stopped node's raft log ends.
func (c *cluster) lastIndex(name string) uint64 {
	c.t.Helper()
	stores, err := raftstore.Open(raftstore.Config{
		Dir: c.DataDir(name) + "/raft", Backend: raftstore.WAL, WriteTimeout: patience,
		Fatal: func(err error) { c.t.Error(err) }, Logger: slog.New(slog.DiscardHandler),
	})
	must(c.t, err)
	defer stores.Close()
	last, err := stores.Log.LastIndex()
	must(c.t, err)
	return last
}

// checkFetched holds how many entries the node has fetched since it came back against
// what it lacked, and returns that and how many entries the manifests name.
func (a *absence) checkFetched() (fetched uint64, entries []uint64) {
	a.c.t.Helper()
	installs := installed(a.c.t, a.log())
	if len(installs) == 0 {
		a.c.t.Fatalf("%s came back without a manifest", a.name)
	}
	// Some of what it lacks may come by the log also, its own or an append that the
	// leader has held since it left.
	var least uint64
	for _, m := range installs {
		least += m.entries - m.had
		entries = append(entries, m.entries)
	}
	fetched = uint64(a.c.metric(a.name, fetchedMetric))
	if most := entries[len(entries)-1] - a.size; fetched < least || fetched > most || least == 0 {
		a.c.t.Fatalf("%s had %d entries and fetched %d for manifests of %+v, want %d to %d", a.name, a.size, fetched, installs, least, most)
	}
	return fetched, entries
}

// snapshots waits until every running node has taken another snapshot.
func (c *cluster) snapshots() {
	c.t.Helper()
	const metric = "exonode_snapshot_seconds_count"
	before := make(map[string]float64)
	for _, name := range c.running() {
		before[name] = c.metric(name, metric)
	}
	l := c.startLoad(fmt.Sprintf("snapshots-%d", time.Now().UnixNano()), 3)
	c.await("a snapshot on every node", func(ctx context.Context) (bool, error) {
		for name, count := range before {
			if now, err := c.tryMetric(ctx, name, metric); err != nil || now <= count {
				return false, fmt.Errorf("%s has taken %v: %w", name, now, err)
			}
		}
		return true, nil
	})
	l.stop()
}

func (a *absence) log() string {
	a.c.t.Helper()
	b, err := os.ReadFile(a.c.LogFile(a.name))
	must(a.c.t, err)
	return string(b[a.logged:])
}

// install is of a manifest that names so many entries, by a node that had some.
type install struct{ entries, had uint64 }

var restored = regexp.MustCompile(`msg="snapshot restored" .*entries=(\d+) had=(\d+)`)

// installed returns the installs that a node's log tells of.
func installed(t *testing.T, log string) (installs []install) {
	t.Helper()
	for _, m := range restored.FindAllStringSubmatch(log, -1) {
		entries, err := strconv.ParseUint(m[1], 10, 64)
		must(t, err)
		had, err := strconv.ParseUint(m[2], 10, 64)
		must(t, err)
		installs = append(installs, install{entries, had})
	}
	return installs
}

// pump submits n events with payloads of about a size, on one stream.
func (c *cluster) pump(source string, n, size int) {
	c.t.Helper()
	stats, err := c.client.Pump(c.ctx, bulk(source, 0, n, size), client.PumpOptions{})
	must(c.t, err)
	// A duplicate was sealed before its first answer was lost.
	if stats.Sealed+stats.Duplicates != uint64(n) {
		c.t.Fatalf("pumped %+v, want %d", stats, n)
	}
}

// bulk are events k to k+n-1 of a source.
func bulk(source string, k, n, size int) iter.Seq2[chain.Event, error] {
	filler := strings.Repeat("x", size)
	return func(yield func(chain.Event, error) bool) {
		for i := range n {
			e := testEvent(source, 3*(k+i))
			e.Payload = fmt.Appendf(nil, `{"hash":"%d%s","size":%d,"content_type":"text/plain"}`, k+i, filler, k+i)
			if !yield(e, nil) {
				return
			}
		}
	}
}
