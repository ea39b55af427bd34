package e2e

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/test/kit/processes"
)

const oldRules, nextRules = gates.NewestRules, gates.NewestRules + 1

// setup is how a node runs. A nonVoter has no cosigning keys, so it is never promoted.
type setup struct{ next, hold, nonVoter bool }

// mixed is a cluster whose nodes run an old build or the next one.
type mixed struct {
	*cluster
	next   string
	setups map[string]setup
	probes int
}

func startMixed(t *testing.T, setups map[string]setup) *mixed {
	next := processes.Next(t)
	return startBuilds(t, exonode, next, setups)
}

func startBuilds(t *testing.T, old, next string, setups map[string]setup) *mixed {
	m := &mixed{next: next, setups: setups}
	m.cluster = startCluster(t, lab.Config{
		Binary: old,       // it writes the cluster file
		Args:   shortLogs, // nodes that were down catch up by manifests, also those of the other build
		NodeBinary: func(n lab.Node) string {
			if m.setups[n.Name].next {
				return next
			}
			return old
		},
		NodeArgs: func(n lab.Node) []string {
			s := m.setups[n.Name]
			return []string{fmt.Sprint("--hold-rules=", s.hold), fmt.Sprint("--no-checkpoints=", s.nonVoter)}
		},
	})
	return m
}

// restart starts a node with another setup, and waits until the load has made progress.
func (m *mixed) restart(l *load, name string, s setup) {
	m.t.Helper()
	if m.Running(name) {
		m.stop(name)
	}
	m.setups[name] = s
	m.start(name)
	l.progress(50)
}

// expectRules waits until status prints a line about the rules, and checks which rules a leader applies. A
// new leader asks the members at once whether it can raise the version.
func (m *mixed) expectRules(version uint64, line string) {
	m.t.Helper()
	line = fmt.Sprintf("rules    version %d%s\n", version, line)
	m.await(line, func(context.Context) (bool, error) {
		cmd := exec.CommandContext(m.ctx, exonode, "status", "--addr", strings.Join(m.Addrs(), ","))
		cmd.Env = lab.Environment()
		out, _ := cmd.CombinedOutput() // the status isn't 0 while a node is down
		return strings.Contains(string(out), line), fmt.Errorf("%s", out)
	})
	voters := slices.DeleteFunc(m.running(), func(name string) bool { return m.setups[name].nonVoter })
	for _, name := range voters {
		m.lead(name, voters...)
		m.probes++
		e := testEvent("probe", m.probes)
		e.Subject = " padded"
		_, err := m.client.Append(m.ctx, e)
		if refused := err != nil && strings.Contains(err.Error(), "starts with a space"); refused != (version == nextRules) || err != nil && !refused {
			m.t.Fatalf("%s leads under rules %d, and the outcome of a padded subject is: %v", name, version, err)
		}
	}
}

// expectRefusal starts a node with the old build, and checks that it ends with an exit status and a message.
func (m *mixed) expectRefusal(name string, status int, texts ...string) {
	m.t.Helper()
	m.setups[name] = setup{}
	must(m.t, m.Start(name))
	m.ends(name, status, texts...)
}

// count returns the number of acts of a kind.
func (c *cluster) count(kind string) (n int) {
	for _, err := range c.client.List(c.ctx, client.ListQuery{Filter: chain.Filter{Workspace: catalog.SystemWorkspace, Kind: kind}}) {
		must(c.t, err)
		n++
	}
	return n
}

// TestRollingUpgrade upgrades a cluster node by node under load. It stops halfway, goes back, and completes
// the upgrade. After that, the old build can neither start nor join.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	m := startMixed(t, map[string]setup{})
	l := m.startLoad("upgrade", 4)
	waits := fmt.Sprintf("; version %d waits: ", nextRules)

	m.restart(l, "n1", setup{next: true})
	m.restart(l, "n2", setup{next: true})
	m.expectRules(oldRules, waits+"n3 runs an older build")
	m.stop("n3")
	m.expectRules(oldRules, waits+"n3 does not respond")
	m.restart(l, "n3", setup{next: true, hold: true})
	m.expectRules(oldRules, waits+"n3 runs with --hold-rules")

	for _, name := range []string{"n1", "n2", "n3"} {
		m.restart(l, name, setup{})
	}
	m.expectRules(oldRules, "")

	for _, name := range []string{"n1", "n2", "n3"} {
		m.restart(l, name, setup{next: true})
	}
	m.expectRules(nextRules, "")

	m.stop("n2")
	before := fingerprint(t, m.DataDir("n2"))
	m.expectRefusal("n2", 1, "newer_data", fmt.Sprintf("supports rules up to version %d", oldRules))
	if !maps.Equal(before, fingerprint(t, m.DataDir("n2"))) {
		t.Error("the old build changed the data directory")
	}
	m.restart(l, "n2", setup{next: true})
	l.stop()
	t.Logf("longest time without an acknowledgement: %v; slowest event: %v", l.longestPause(), l.slowest())

	// A new node installs a manifest of the new version, and folds the entries of both versions.
	joiner, err := m.Add()
	must(t, err)
	m.expectRefusal(joiner.Name, 1, "this build is too old")
	l.check()
	m.checkIdentical()
	m.setups[joiner.Name] = setup{next: true}
	m.start(joiner.Name)
	if len(installed(t, processes.Tail(m.LogFile(joiner.Name), 1000))) == 0 {
		t.Errorf("%s installed no manifest", joiner.Name)
	}
	if n := m.count(catalog.KindClusterRules); n != 1 {
		t.Errorf("%d entries raise the rules version, want 1", n)
	}

	m.stop(joiner.Name)
	if out, err := exec.CommandContext(m.ctx, m.next, "verify", "--data-dir", m.DataDir(joiner.Name)).CombinedOutput(); err != nil {
		t.Errorf("verify with the next build: %v\n%s", err, out)
	}
}

// TestMissedRaise starts the old build on a directory from before the raise. It learns of the raise from its
// peers, and stops. What it wrote until then doesn't harm the newer build.
func TestMissedRaise(t *testing.T) {
	t.Parallel()
	m := startMixed(t, map[string]setup{})
	l := m.startLoad("missed", 2)
	m.stop("n3")
	missed := filepath.Join(t.TempDir(), "n3")
	must(t, exec.Command("cp", "-a", m.DataDir("n3"), missed).Run())
	for _, name := range []string{"n3", "n1", "n2"} {
		m.restart(l, name, setup{next: true})
	}
	m.expectRules(nextRules, "")
	l.stop()
	m.stop("n3")
	must(t, os.RemoveAll(m.DataDir("n3")))
	must(t, os.Rename(missed, m.DataDir("n3")))
	for range 2 { // a supervisor tries again
		m.expectRefusal("n3", 3, "newer_data", "too old")
	}
	m.setups["n3"] = setup{next: true}
	m.rejoins("n3", "raft") // its peers have seen a later state
	m.expectRules(nextRules, "")
	l.check()
	m.checkIdentical()
}

// TestOldNonVoter checks that a member keeps the rules version although it doesn't vote.
func TestOldNonVoter(t *testing.T) {
	t.Parallel()
	m := startMixed(t, map[string]setup{"n1": {next: true, hold: true}, "n2": {next: true}, "n3": {next: true}, "n4": {nonVoter: true}})
	l := m.startLoad("non-voter", 1)
	_, err := m.Add()
	must(t, err)
	m.client = m.newClient(0)
	must(t, m.Start("n4"))
	waits := fmt.Sprintf("; version %d waits: ", nextRules)
	m.await("n4 to join", func(ctx context.Context) (bool, error) {
		members, err := m.client.Members(ctx)
		return slices.ContainsFunc(members, func(m client.Member) bool { return m.Name == "n4" && m.Suffrage == "nonvoter" }), err
	})
	m.restart(l, "n1", setup{next: true})
	m.expectRules(oldRules, waits+"n4 runs an older build")
	m.restart(l, "n4", setup{next: true})
	m.await("the raise", func(context.Context) (bool, error) { return m.status("n4").Rules == nextRules, nil })
	l.stop()
	l.check()
}

// TestNewChainStartsWithNewestRules checks that a new cluster needs no entry to raise the version.
func TestNewChainStartsWithNewestRules(t *testing.T) {
	t.Parallel()
	next := processes.Next(t)
	m := &mixed{cluster: startCluster(t, lab.Config{Nodes: 1, NodeBinary: func(lab.Node) string { return next }})}
	if rules, n := m.status("n1").Rules, m.count(catalog.KindClusterRules); rules != nextRules || n != 0 {
		t.Errorf("rules version %d after %d raises, want %d after none", rules, n, nextRules)
	}
}

// fingerprint returns the time and hash of everything in a directory.
func fingerprint(t *testing.T, dir string) map[string]string {
	files := make(map[string]string)
	must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		var data []byte
		if !info.IsDir() {
			data, err = os.ReadFile(path)
		}
		files[path] = fmt.Sprint(info.ModTime(), sha256.Sum256(data))
		return err
	}))
	return files
}

// longestPause returns the longest time in which no writer got an acknowledgement.
func (l *load) longestPause() (longest time.Duration) {
	var all []time.Time
	for _, w := range l.writers {
		all = append(all, w.answered...)
	}
	slices.SortFunc(all, time.Time.Compare)
	for i := 1; i < len(all); i++ {
		longest = max(longest, all[i].Sub(all[i-1]))
	}
	return longest
}

// slowest returns the longest time that an event waited for its acknowledgement.
func (l *load) slowest() (longest time.Duration) {
	for _, w := range l.writers {
		for k := range w.sent {
			longest = max(longest, w.answered[k].Sub(w.sent[k]))
		}
	}
	return longest
}
