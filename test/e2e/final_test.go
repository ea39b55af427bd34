package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/receipt"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/test/kit/forge"
	"github.com/exonode/exonode/test/kit/level"
)

// final waits until a node returns a final checkpoint of at least size entries.
func (c *cluster) final(name string, size uint64) *checkpoint.Note {
	c.t.Helper()
	var note *checkpoint.Note
	c.await(fmt.Sprintf("a final checkpoint of %d entries on %s", size, name), func(ctx context.Context) (bool, error) {
		var err error
		note, err = c.on(name).Checkpoint(ctx, size)
		return err == nil, err
	})
	return note
}

// policy returns the cluster's trust policy, once it has the keys of all named nodes.
func (c *cluster) policy(names ...string) *checkpoint.Policy {
	c.t.Helper()
	return c.policyAt(c.Nodes()[0].Name, len(names))
}

// policyAt returns a node's trust policy, once it has the keys of a number of voters.
func (c *cluster) policyAt(name string, voters int) (p *checkpoint.Policy) {
	c.t.Helper()
	c.await("a policy with all keys", func(ctx context.Context) (bool, error) {
		var err error
		p, err = c.on(name).TrustPolicy(ctx)
		return err == nil && len(p.Groups) == voters+1, err
	})
	return p
}

// TestFinal checks that committed entries become final on all nodes, even after the leader changes.
// Receipts must verify with the cluster's policy, and altered receipts must not.
func TestFinal(t *testing.T) {
	level.Smoke(t)
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 3, NodeArgs: func(n lab.Node) []string {
		if n.Name == "n2" {
			return []string{"--ml-dsa"}
		}
		return nil
	}})
	names := []string{"n1", "n2", "n3"}
	ack := c.appendOne("before")
	policy := c.policy(names...)
	if n := len(policy.Witnesses); n != 4 {
		t.Errorf("%d keys of 3 nodes, one of which has two:\n%s", n, policy)
	}
	for _, name := range names {
		note := c.final(name, ack.Sequence+1)
		judged, err := policy.Verify(note)
		if err != nil {
			t.Errorf("%s: %v\n%s", name, err, note.Bytes())
		}
		root, err := c.on(name).InclusionProof(c.ctx, 0, note.Checkpoint.Size)
		must(t, err)
		if root.Root != note.Checkpoint.Root {
			t.Errorf("%s: root %v is signed, it has %v", name, note.Checkpoint.Root, root.Root)
		}
		t.Logf("%s: %d entries, cosigned %d times", name, note.Checkpoint.Size, len(judged.Cosigned))
	}
	c.receipts(policy, ack.Sequence)

	leader := c.leader(names...)
	c.kill(leader)
	others := c.running()
	ack = c.appendOne("after")
	for _, name := range others {
		note := c.final(name, ack.Sequence+1)
		if _, err := policy.Verify(note); err != nil {
			t.Errorf("%s, after %s was killed: %v", name, leader, err)
		}
	}
	// After a restart of all nodes, they still remember what they signed.
	c.start(leader)
	for _, name := range c.running() {
		c.stop(name)
	}
	c.start(names...)
	ack = c.appendOne("again")
	if _, err := policy.Verify(c.final("n1", ack.Sequence+1)); err != nil {
		t.Error(err)
	}
}

// receipts checks that a receipt verifies, and that altered ones don't.
func (c *cluster) receipts(policy *checkpoint.Policy, seq uint64) {
	c.t.Helper()
	r, err := c.client.Receipt(c.ctx, seq, true)
	must(c.t, err)
	file := r.Bytes()
	c.t.Logf("a receipt of %d bytes, %d of them header and %d envelope", len(file), len(r.Header), len(r.Envelope))
	proved := func(b []byte) error {
		r, err := receipt.Parse(b)
		if err == nil {
			_, err = r.Verify(policy)
		}
		return err
	}
	must(c.t, proved(file))
	for i := range file {
		b := bytes.Clone(file)
		b[i] ^= 1
		if err := proved(b); err == nil && !c.another(policy, file, b) {
			c.t.Errorf("byte %d of a receipt changed, and it verifies:\n%s", i, b)
		}
	}
	stranger := *policy
	stranger.Logs = nil
	for _, l := range policy.Logs {
		l.Key.Public = bytes.Clone(l.Key.Public)
		l.Key.Public[0]++
		stranger.Logs = append(stranger.Logs, l)
	}
	if _, err := r.Verify(&stranger); err == nil {
		c.t.Error("a receipt verifies by another log's key")
	}
}

// another reports whether the altered receipt merely lacks one of the original's signatures,
// because the name or ID of its key was changed, and still has a quorum.
func (c *cluster) another(policy *checkpoint.Policy, file, changed []byte) bool {
	c.t.Helper()
	var by [2]checkpoint.Judgement
	for i, b := range [][]byte{file, changed} {
		r, err := receipt.Parse(b)
		must(c.t, err)
		if by[i], err = policy.Verify(r.Note); err != nil {
			return false
		}
	}
	return len(by[1].Cosigned) < len(by[0].Cosigned)
}

// faulty replaces the faults of a running node.
func (c *cluster) faulty(name string, plan faults.Plan) {
	c.t.Helper()
	b, err := json.Marshal(plan)
	must(c.t, err)
	node := c.Nodes()[c.index(name)]
	req, err := http.NewRequestWithContext(c.ctx, http.MethodPut, "http://"+node.Chaos+"/plan", bytes.NewReader(b))
	must(c.t, err)
	resp, err := http.DefaultClient.Do(req)
	if err != nil && plan.Disk.Error != "" {
		return // the fault may have ended the node before it answered
	}
	must(c.t, err)
	resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent {
		c.t.Fatalf("plan of %s: %s", name, resp.Status)
	}
}

// TestClockAhead sets the leader's clock an hour ahead. Another node must take over, so that
// entries keep the right time and become final.
func TestClockAhead(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 3, Chaos: true})
	c.lead("n2", "n1", "n2", "n3")
	c.faulty("n2", faults.Plan{Clock: faults.Clock{Offset: faults.Duration(time.Hour)}})
	ack := c.appendOne("ahead")
	if ahead := time.Until(time.Unix(0, ack.Time)); ahead > time.Minute {
		t.Errorf("the entry is stamped %v ahead", ahead)
	}
	c.final("n1", ack.Sequence+1)
	if s, err := c.on("n1").ClusterStatus(c.ctx); err != nil || s.Leader == c.ids["n2"] {
		t.Errorf("n2 still leads: %+v, %v", s, err)
	}
}

// TestForkedFollower replaces a node's store with a forked chain whose hashes are all valid. The node must
// cosign nothing, stop serving, and make the status fail, also after a restart. The others continue.
func TestForkedFollower(t *testing.T) {
	level.Smoke(t)
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 3})
	c.pump("honest", 40, 50)
	head, err := c.client.Head(c.ctx)
	must(t, err)
	c.final("n1", head.Size)
	at := head.Size - 5
	c.forge("n3", at, true)
	must(t, c.Start("n3"))
	c.await("n3 to learn of its fork", func(ctx context.Context) (bool, error) { return c.forked(ctx, "n3") })

	note := c.final("n1", c.appendOne("without n3").Sequence+1)
	for _, s := range note.Signatures {
		if strings.Contains(s.Name, c.ids["n3"]) {
			t.Errorf("the forked node cosigned the cluster's checkpoint")
		}
	}
	c.logged("n3", "contradicts a final checkpoint; it stops serving")
	c.fenced("n3")
	for _, name := range []string{"n1", "n3"} {
		c.contains(c.cli(1, name, "status"), "has stopped serving because its chain has forked", "a final checkpoint of")
	}
	c.stop("n3")
	entries := filepath.Join(c.DataDir("n3"), "ledger", "entries")
	before := fingerprint(t, entries)
	must(t, c.Start("n3"))
	c.statusSays("n3", 1, "has stopped serving because its chain has forked", fmt.Sprint("the histories split at entry ", at))
	c.fenced("n3")
	c.stop("n3")
	if !maps.Equal(before, fingerprint(t, entries)) {
		t.Error("the restart has changed the forked chain's files")
	}

	// The remedy: keep the directory, and join with an empty one.
	evidence := c.DataDir("n3") + ".forked"
	must(t, os.Rename(c.DataDir("n3"), evidence))
	c.says(0, "export", "--data-dir", evidence, "--to", fmt.Sprint(at+1), "--out", evidence+".jsonl")
	c.contains(string(contents(t, evidence+".jsonl")), `"forged":true`)
	c.start("n3")
	c.replaced("n3")
	c.checkIdentical()
}

// forked reports whether a node knows that its chain has forked.
func (c *cluster) forked(ctx context.Context, name string) (bool, error) {
	v, err := c.tryMetric(ctx, name, "exonode_forked")
	return v == 1, err
}

// fenced checks that a node refuses reads and writes.
func (c *cluster) fenced(name string) {
	c.t.Helper()
	for _, route := range []string{"GET /readyz", "GET /v1/entries", "GET /v1/entries/1/receipt", "POST /v1/events"} {
		method, path, _ := strings.Cut(route, " ")
		req, err := http.NewRequestWithContext(c.ctx, method, "http://"+c.addr(name)+path, nil)
		must(c.t, err)
		resp, err := http.DefaultClient.Do(req)
		must(c.t, err)
		body, err := io.ReadAll(resp.Body)
		must(c.t, errors.Join(err, resp.Body.Close()))
		if resp.StatusCode != http.StatusServiceUnavailable || !bytes.Contains(body, []byte("has stopped serving")) {
			c.t.Errorf("%s answers %s with %s: %s", name, route, resp.Status, body)
		}
	}
}

// forge stops a node, and gives it a fork of its chain. It also makes the node remember that it signed
// the fork, as a thorough attacker would.
func (c *cluster) forge(name string, at uint64, checkpoints bool) {
	c.t.Helper()
	origin := c.final(name, 1).Checkpoint.Origin
	c.stop(name)
	forge.Fork(c.t, c.DataDir(name), at, checkpoints)
	forge.SignOwnChain(c.t, c.DataDir(name), origin)
}
