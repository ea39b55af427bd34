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

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/receipt"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/faults"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/datadir"
	"github.com/exonode/exonode/ledger"
	"github.com/exonode/exonode/node/signing"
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

// notFinal checks that entries up to seq don't become final, and returns the reason that the leader
// gives.
func (c *cluster) notFinal(leader string, seq uint64) client.CheckpointStatus {
	c.t.Helper()
	for {
		ctx, cancel := context.WithTimeout(c.ctx, 4*time.Second)
		note, err := c.on(leader).Checkpoint(ctx, seq+1)
		cancel()
		if e, ok := errors.AsType[*api.Error](err); ok && e.Code == api.NotFinal {
			break
		}
		// The node answers shortly before the deadline. After a stall, that is too late, and shows nothing.
		if !errors.Is(err, context.DeadlineExceeded) || c.ctx.Err() != nil {
			c.t.Fatalf("entry %d: want %s, got %v, %v", seq, api.NotFinal, note, err)
		}
	}
	var s client.Status
	c.await("the leader to say why", func(ctx context.Context) (bool, error) {
		var err error
		s, err = c.on(leader).Status(ctx)
		return err == nil && s.Checkpoint.Problem != "" && len(s.Checkpoint.Refusals) >= 2, errors.Join(err, errors.New(s.Checkpoint.Problem))
	})
	return s.Checkpoint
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
	c.says(0, "export", "--data", evidence, "--to", fmt.Sprint(at+1), "--out", evidence+".jsonl")
	c.contains(string(contents(t, evidence+".jsonl")), `"forged":true`)
	c.start("n3")
	c.replaced("n3")
	c.checkIdentical()
}

// TestForkedAndShorter cuts entries out of a node's chain. It never reaches the size of a final checkpoint again, since
// the ledger is idle. It must still stop serving.
func TestForkedAndShorter(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 3})
	c.await("the newest rules, and the first recorded checkpoint", func(ctx context.Context) (bool, error) {
		s, err := c.client.Status(ctx)
		return s.Rules == gates.NewestRules && c.count(catalog.KindChainCheckpoint) > 0, err
	})
	c.pump("honest", 200, 50)
	c.final("n3", c.appendOne("last").Sequence+1)
	c.stop("n3")
	rewrite(t, filepath.Join(c.DataDir("n3"), "ledger"), func(r chain.Record, h *chain.Header) []byte {
		if h.Workspace != catalog.SystemWorkspace {
			return nil
		}
		return r.Envelope
	})
	c.signOwnChain("n3", c.final("n1", 1).Checkpoint.Origin)
	must(t, c.Start("n3"))
	c.await("n3 to learn of its fork", func(ctx context.Context) (bool, error) { return c.forked(ctx, "n3") })
	c.logged("n3", "in a final checkpoint of")
	c.fenced("n3")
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

// TestForkedStore lets a forked node lead. No node has a final checkpoint left that would show it the
// fork. It must still get no cosignatures, because the other voters remember what they have signed.
func TestForkedStore(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 3})
	c.pump("honest", 40, 50)
	head, err := c.client.Head(c.ctx)
	must(t, err)
	c.final("n1", head.Size)
	c.forge("n3", head.Size-5, true)
	c.final("n1", c.appendOne("signed by both").Sequence+1)
	for _, name := range []string{"n1", "n2"} {
		c.stop(name)
		c.forget(name, "final.txt")
	}
	c.start("n2", "n3") // with n1, the honest nodes could make a new final checkpoint
	c.lead("n3", "n2", "n3")
	c.start("n1")

	s := c.notFinal("n3", c.appendOne("leads").Sequence)
	c.contradicted(s, "n1", "n2")
	for _, name := range []string{"n1", "n2"} {
		c.logged(name, "refused to sign a checkpoint")
		c.logged(name, "contradicts an earlier signature")
	}
}

// TestForkedWhileAway forks a node's store while another voter is away. The voter then catches up
// from the forked node, which leads. It must not cosign these entries: the third node, which was
// never away, shows it the checkpoint that was final.
func TestForkedWhileAway(t *testing.T) {
	t.Parallel()
	args := make(map[string][]string)
	c := startCluster(t, lab.Config{Nodes: 3, Args: []string{"--snapshot-logs", "16"}, NodeArgs: func(n lab.Node) []string { return args[n.Name] }})
	origin := c.final("n1", c.appendOne("first").Sequence+1).Checkpoint.Origin
	c.kill("n1")
	bulk := func(source string) { // until raft's log no longer has what n1 lacks
		c.pump(source, 18*(1<<20)/bulkSize, bulkSize)
		for i := range 40 {
			c.pump(fmt.Sprint(source, i), 1, 10)
		}
	}
	bulk("honest")
	head, err := c.client.Head(c.ctx)
	must(t, err)
	c.final("n2", head.Size)
	at := head.Size - 5
	c.forge("n3", at, true)
	// While no leader proposes checkpoints, n3 doesn't learn of its fork.
	args["n2"], args["n3"] = []string{"--no-checkpoints"}, []string{"--no-checkpoints"}
	c.stop("n2")
	c.start("n2", "n3")
	c.lead("n3", "n2", "n3")
	bulk("forged")
	c.truncated(c.lastIndex("n1")) // otherwise n1 would get the missing entries from the log, which are honest
	c.start("n1")
	c.holds(c.appendOne("last"))

	delete(args, "n2")
	c.stop("n2")
	c.start("n2")
	c.final("n2", head.Size)
	// If n1 led, it and n3 would form a quorum for the fork.
	c.await("n1 to learn of its fork", func(ctx context.Context) (bool, error) {
		if forked, err := c.forked(ctx, "n1"); forked {
			return true, err
		}
		return false, c.client.Transfer(ctx, c.ids["n1"])
	})
	c.logged("n1", "contradicts a final checkpoint; it stops serving")
	c.fenced("n1")
	c.contains(c.cli(1, "n1", "status"), "The chain has forked", "has stopped serving because its chain has forked", "a final checkpoint of")
	c.stop("n1")
	memory, err := signing.OpenMemory(filepath.Join(c.DataDir("n1"), "signed", "cosign.json"), nil)
	must(t, err)
	if last, _ := memory.Last(origin); last.Size > at {
		t.Errorf("n1 has cosigned %d entries, and the fork is at entry %d", last.Size, at)
	}
}

// contradicted checks that the nodes refused to sign a checkpoint because it contradicts what they
// know.
func (c *cluster) contradicted(s client.CheckpointStatus, names ...string) {
	c.t.Helper()
	for _, name := range names {
		if why := s.Refusals[c.ids[name]]; !strings.Contains(why, "contradicts") {
			c.t.Errorf("%s refuses since %q", name, why)
		}
	}
}

// forget removes files from signed/ of a stopped node, and from its checksums, so that they don't count as damaged.
func (c *cluster) forget(name, pattern string) {
	c.t.Helper()
	genesis, err := datadir.Genesis(c.DataDir(name))
	must(c.t, err)
	dir, err := datadir.Peek(c.DataDir(name), genesis)
	must(c.t, err)
	paths, err := filepath.Glob(filepath.Join(c.DataDir(name), "signed", pattern))
	must(c.t, err)
	for _, path := range paths {
		must(c.t, dir.Files().Remove(path))
	}
}

// forge stops a node, and gives it a fork of its chain. It also makes the node remember that it signed
// the fork, as a thorough attacker would.
func (c *cluster) forge(name string, at uint64, checkpoints bool) {
	c.t.Helper()
	origin := c.final(name, 1).Checkpoint.Origin
	c.stop(name)
	fork(c.t, filepath.Join(c.DataDir(name), "ledger"), at, checkpoints)
	c.signOwnChain(name, origin)
}

// signOwnChain makes a stopped node remember that it has signed its whole chain, and nothing else.
func (c *cluster) signOwnChain(name, origin string) {
	c.t.Helper()
	forged, signed := filepath.Join(c.DataDir(name), "ledger"), filepath.Join(c.DataDir(name), "signed")
	c.forget(name, "*")
	l, err := ledger.Open(forged, ledger.Options{})
	must(c.t, err)
	size := l.Meta().Head.Size
	root, err := l.RootAt(size)
	must(c.t, err)
	must(c.t, l.Close())
	memory, err := signing.OpenMemory(filepath.Join(signed, "cosign.json"), nil)
	must(c.t, err)
	must(c.t, memory.Advance(origin, signing.Head{Size: size, Root: root}, nil))
}

// fork rebuilds the ledger of a stopped node: it changes the payload of one entry, and appends all
// later entries again on top of it. Unless checkpoints is set, it omits the checkpoints that
// contradict the fork.
func fork(t *testing.T, dir string, at uint64, checkpoints bool) {
	t.Helper()
	rewrite(t, dir, func(r chain.Record, h *chain.Header) []byte {
		if r.Sequence > at && h.Kind == catalog.KindChainCheckpoint && !checkpoints {
			return nil
		}
		if r.Sequence != at {
			return r.Envelope
		}
		e, err := chain.DecodeEnvelope(bytes.Clone(r.Envelope))
		must(t, err)
		if e.Payload[len(e.Payload)-1] != '}' {
			t.Fatalf("entry %d has payload %q", at, e.Payload)
		}
		e.Payload = append(e.Payload[:len(e.Payload)-1], `,"forged":true}`...)
		env, err := e.MarshalBinary()
		must(t, err)
		h.Envelope.Hash, h.Envelope.Size = chain.EnvelopeHash(env), uint64(len(e.Payload))
		return env
	})
}

// rewrite rebuilds the ledger of a stopped node with valid hashes. change may edit an entry's header. It returns the
// envelope, or nil to omit the entry.
func rewrite(t *testing.T, dir string, change func(chain.Record, *chain.Header) []byte) {
	t.Helper()
	old, err := ledger.Open(dir, ledger.Options{})
	must(t, err)
	meta := old.Meta()
	state, err := old.State()
	must(t, err)
	u := &chain.Update{State: state, Applied: meta.Applied, AppliedTerm: meta.AppliedTerm, RaftEpoch: meta.RaftEpoch}
	var previous chain.Hash
	for r, err := range old.Source().Records(t.Context(), 0, meta.Head.Size) {
		must(t, err)
		h, err := chain.DecodeHeader(r.Header)
		must(t, err)
		env := bytes.Clone(change(r, &h))
		if env == nil {
			continue
		}
		h.Sequence = uint64(len(u.Entries))
		h.Previous = previous
		header, err := h.MarshalBinary()
		must(t, err)
		previous = chain.HeaderHash(header)
		u.Entries = append(u.Entries, chain.Sealing{
			Record: chain.Record{Sequence: h.Sequence, Header: header, Envelope: env},
			Hash:   previous, Time: h.Time, Key: h.Key(), Kind: h.Kind, Principal: h.Principal,
		})
	}
	must(t, old.Close())
	must(t, os.RemoveAll(dir))
	made, err := ledger.Create(dir, ledger.Options{})
	must(t, err)
	must(t, made.Commit(u))
	must(t, made.Flush())
	must(t, made.Close())
}
