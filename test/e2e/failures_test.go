package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/test/kit/forge"
	"github.com/exonode/exonode/test/kit/processes"
)

// These tests show symptoms in docs/repair/TROUBLESHOOTING.md: the message, and that the remedy works.

// ends waits until a node ends by itself with an exit status. Its last lines must contain all texts.
func (c *cluster) ends(name string, status int, texts ...string) {
	c.t.Helper()
	select {
	case e := <-c.Ended():
		said := processes.Tail(e.Log, 5)
		if exit, ok := errors.AsType[*exec.ExitError](e.Err); e.Name != name || !ok || exit.ExitCode() != status {
			c.t.Fatalf("%s ended with %v, want status %d from %s:\n%s", e.Name, e.Err, status, name, said)
		}
		c.contains(said, texts...)
	case <-c.ctx.Done():
		c.t.Fatalf("%s still runs", name)
	}
}

func (c *cluster) contains(said string, texts ...string) {
	c.t.Helper()
	for _, text := range texts {
		if !strings.Contains(said, text) {
			c.t.Errorf("want %q in:\n%s", text, said)
		}
	}
}

func TestFailingDisk(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Chaos: true, Args: []string{"--write-timeout", "5s"}})
	for cause, disk := range map[string]faults.Disk{
		"no space left on device": {Error: "ENOSPC"},
		"input/output error":      {Error: "EIO"},
		"longer than 5s":          {Hang: true, Stores: []faults.Store{faults.RaftLog}},
	} {
		c.faulty("n3", faults.Plan{Disk: disk})
		ack := c.appendOne(strings.Fields(cause)[0])
		c.ends("n3", 3, "the node must stop", cause)
		c.start("n3")
		c.holds(ack)
	}
	c.checkIdentical()
}

func TestDamagedHistory(t *testing.T) {
	t.Parallel()
	var args []string
	c := startCluster(t, lab.Config{NodeArgs: func(lab.Node) []string { return args }})
	c.lead("n3") // only leaders have a log.json
	c.final("n3", c.appendOne("first").Sequence+1)
	logs := filepath.Join(c.Dir(), "logs.txt")
	must(t, os.WriteFile(logs, []byte(c.policy("n1", "n2", "n3").String()), 0o600))
	witness := []string{"--witness-logs", logs}
	args = witness
	c.stop("n3")
	c.start("n3")
	for _, file := range []string{"witness.json", "log.json", "cosign.json"} {
		c.stop("n3")
		path := filepath.Join(c.DataDir("n3"), "signed", file)
		damaged := append(contents(t, path), '}')
		must(t, os.WriteFile(path, damaged, 0o600))
		args = append(witness, "--no-repair")
		c.refuses("n3", file, "does not match its checksum", "start the node without --no-repair")
		args = witness
		c.start("n3")
		c.repaired("n3", "signed/"+file, damage.Reset)

		// Below rules version 5, the file has no checksum. The operator then has to remove it.
		c.stop("n3")
		forge.Forget(t, c.DataDir("n3"), file)
		must(t, os.WriteFile(path, damaged, 0o600))
		must(t, c.Start("n3"))
		c.ends("n3", 1, file, "is damaged, so this node's signing history is lost")
		forge.Forget(t, c.DataDir("n3"), file)
		c.start("n3")
	}
	c.logged("n3", "created a new witness key")
	c.logged("n3", "signing history is missing or stale")
	round := 0
	c.await("n3 to cosign again", func(context.Context) (bool, error) {
		round++
		note := c.final("n1", c.appendOne(fmt.Sprint("round", round)).Sequence+1)
		return strings.Contains(string(note.Bytes()), c.ids["n3"]), nil
	})
}

func TestDamagedLedger(t *testing.T) {
	t.Parallel()
	var args []string
	c := startCluster(t, lab.Config{NodeArgs: func(lab.Node) []string { return args }})
	c.pump("bulk", 20, 10)
	c.checkIdentical()
	c.stop("n3")
	// Only a verification reads old entries. A start reads the newest one.
	d := &disk{t: t, dir: c.DataDir("n3")}
	records, _, err := d.read()
	must(t, err)
	last := uint64(len(records) - 1)
	must(t, ledgertest.Tamper(vfs.Default, d.ledger(), last, func(e *segments.Entry) { e[segments.Header][len(e[segments.Header])/2] ^= 1 }))
	c.contains(c.says(1, "verify", "--data-dir", d.dir), "first bad", fmt.Sprint("entry ", last))
	args = []string{"--no-repair"}
	c.refuses("n3", "(corrupt)", "start the node without --no-repair")
	c.says(0, "export", "--data-dir", d.dir, "--to", fmt.Sprint(last), "--out", filepath.Join(c.Dir(), "rest.jsonl"))

	// Raft's log still has the entry, so the node keeps its ID.
	args = nil
	c.start("n3")
	c.repaired("n3", "ledger", damage.Rebuild)
	c.checkIdentical()
	c.checkDisks()
}

func TestAllDisksLost(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1})
	ack := c.appendOne("kept")
	c.stop("n1")
	data := c.DataDir("n1")
	must(t, os.Rename(data, data+".unmounted"))
	before := len(contents(t, c.LogFile("n1")))
	c.start("n1")
	c.stop("n1")
	c.contains(string(contents(t, c.LogFile("n1"))[before:]), "starting a new, empty ledger")

	must(t, os.Rename(data, data+".new"))
	must(t, os.Rename(data+".unmounted", data))
	c.start("n1")
	c.holds(ack)
}
