package sim

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/node/datadir"
)

// TestForkIsReportedFirst makes a deposed leader apply an event that was never committed.
func TestForkIsReportedFirst(t *testing.T) {
	t.Parallel()
	var forked string
	o := Run(t, Config{Seed: 1, Nodes: 3, Clients: 1, Think: time.Hour, Dir: t.TempDir(), Steps: func(c *cluster) {
		if why := c.becomeWhole(2 * time.Minute); why != "" {
			c.giveUp("the cluster isn't whole: %s", why)
			return
		}
		l := c.lead()
		m := l.m
		forked = m.name
		wall := &wrong{cut: both([]*machine{m}, c.without(m))}
		c.net.begin(wall)
		if _, err := l.appendWithin(100*time.Millisecond, plainEvent("stranded", 1)); err == nil {
			c.problem("a leader without a quorum has acknowledged an event")
		}
		m.crash(l)
		c.net.end(wall)
		c.lead(m)
		markAllApplied(m)
	}})
	if len(o.Problems) != 2 {
		t.Fatalf("want the entry and the node's stop, got %q", o.Problems)
	}
	for i, want := range []string{"the disks first differ in entry", forked + " stops: this node's chain"} {
		if !strings.Contains(o.Problems[i], unexpectedFork+want) {
			t.Errorf("problem %d lacks %q: %s", i+1, want, o.Problems[i])
		}
	}
	if o.Virtual > 2*time.Minute { // one of them is the wait for the last goroutines
		t.Errorf("the run went on for %v", o.Virtual)
	}
}

// markAllApplied makes a crashed node believe that it has applied its whole log.
func markAllApplied(m *machine) {
	last, err := m.disk.log.LastIndex()
	must(err)
	mark := filepath.Join(m.dirOf(m.lives+1), datadir.AppliedFile)
	must(os.WriteFile(mark, binary.BigEndian.AppendUint64(nil, last), 0o600))
}

func TestFirstDifference(t *testing.T) {
	stored := func(name, headers string) storedChain {
		c := storedChain{machine: name}
		for header := range strings.FieldsSeq(headers) {
			c.headers = append(c.headers, []byte(header))
		}
		return c
	}
	for want, chains := range map[string][]storedChain{
		"no two disks differ":                         {stored("n1", "a b"), stored("n2", "a b c")},
		"the disks first differ in entry 1\n  n1 has": {stored("n1", "a b c"), stored("n2", "a x y")},
		"the disks first differ in entry 2\n  n2 has": {stored("n1", "a"), stored("n2", "a b c"), stored("n3", "a b x")},
	} {
		if got := firstDifference(chains); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
