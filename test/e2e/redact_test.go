package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/residue"
)

// TestRedactWAL and TestRedactBoltDB look for redacted payloads in every file of every
// node, once the command says that they are gone.
func TestRedactWAL(t *testing.T) {
	level.Smoke(t)
	redact(t, "wal")
}
func TestRedactBoltDB(t *testing.T) { redact(t, "boltdb") }

func redact(t *testing.T, backend string) {
	t.Parallel()
	c := startCluster(t, lab.Config{Args: []string{"--raft-log", backend}})
	load := c.startLoad("busy", 2)
	first, second := c.submitSecret("first"), c.submitSecret("second")
	leader := c.leader()
	var away, killed string
	for _, name := range c.running() {
		if name != leader {
			away, killed = killed, name
		}
	}
	for _, name := range c.running() {
		c.await(name+" to have both", func(context.Context) (bool, error) { return c.hasOnDisk(name, first) && c.hasOnDisk(name, second), nil })
	}

	// One node is away, and has all of it when it is back.
	c.kill(away)
	report := c.redact(killed, first.sequence)
	if report.Complete || len(report.OutOfReach) < 3 || !slices.Contains(report.OutOfReach, "backups, exports and copies of the disk of "+away+" made before it is done") {
		t.Errorf("with %s away: %+v", away, report)
	}
	for _, m := range report.Members {
		if is := m.NodeID == c.ids[away]; m.Answers == is || m.Gone.IsZero() != is {
			t.Errorf("with %s away: %+v", away, m)
		}
	}
	for _, name := range c.running() {
		if c.hasOnDisk(name, first) {
			t.Errorf("the first payload is still on the disk of %s", name)
		}
		if !c.hasOnDisk(name, second) {
			t.Errorf("the second payload is gone from %s: this test shows nothing", name)
		}
	}

	// Another is killed at it: its reader does not see the payload any more, and its
	// disk has it, or has it not.
	redactions, err := c.newClient(c.index(killed)).Redact(c.ctx, "a test", second.sequence)
	must(t, err)
	c.kill(killed)
	c.start(away, killed)
	load.progress(20)
	load.stop()
	for _, s := range []secret{first, second} {
		// To redact again says how far it is.
		if report := c.redact(leader, s.sequence); !report.Complete || s.sequence == second.sequence && report.Redactions[0] != redactions[0] {
			t.Errorf("with all nodes there: %+v", report)
		}
		// A client that sends it again brings it to no disk.
		_, err := c.client.Append(c.ctx, s.event)
		var e *api.Error
		if !errors.As(err, &e) || e.Code != api.NotComparable {
			t.Errorf("sent again: %v", err)
		}
		for _, n := range c.Nodes() {
			if c.hasOnDisk(n.Name, s) {
				t.Errorf("a payload is still on the disk of %s", n.Name)
			}
		}
	}
	load.check()
	c.checkIdentical()
	c.checkDisks()
}

// secret is a payload to look for.
type secret struct {
	payload  string
	sequence uint64
	event    chain.Event
}

func (c *cluster) submitSecret(id string) secret {
	c.t.Helper()
	b := make([]byte, 64)
	rand.Read(b)
	event := chain.Event{Source: "secrets", ID: id, Kind: "test.secret", ContentType: "application/octet-stream", Payload: b}
	ack, err := c.client.Append(c.ctx, event)
	must(c.t, err)
	return secret{string(b), ack.Sequence, event}
}

// redactReport is what the command prints.
type redactReport struct {
	Redactions []client.Redaction
	Members    []client.Purge
	Complete   bool
	OutOfReach []string `json:"out_of_reach"`
}

func (c *cluster) redact(name string, sequence uint64) (report redactReport) {
	c.t.Helper()
	cmd := exec.CommandContext(c.ctx, exonode, "redact", strconv.FormatUint(sequence, 10), "--reason", "a test", "--yes", "-o", "json", "--addr", c.addr(name))
	var notes strings.Builder
	cmd.Stderr = &notes
	out, err := cmd.Output()
	const pending = 4 // the exit status while a node is away
	if err != nil && (cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != pending) {
		c.t.Fatalf("redact: %v\n%s", err, notes.String())
	}
	must(c.t, json.Unmarshal(out, &report))
	if report.Complete != (err == nil) {
		c.t.Errorf("redact: %v, and says %+v", err, report)
	}
	return report
}

// hasOnDisk reports whether any file of a node has a payload.
func (c *cluster) hasOnDisk(name string, s secret) bool {
	c.t.Helper()
	file, err := residue.Find(c.DataDir(name), s.payload)
	must(c.t, err)
	return file != ""
}
