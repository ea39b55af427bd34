package node_test

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/faults"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/nodeapi"
	"github.com/exonode/exonode/internal/wait"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/test/sim"
)

var local = nodeapi.Caller{Principal: "local"}

// inFiles reports whether any file in a directory contains the given bytes.
func inFiles(t *sim.T, dir string, what []byte) (found bool) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) || err == nil && d.IsDir() {
			return nil
		}
		here, err := inFile(path, what)
		found = found || here
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the node has deleted it
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// inFile searches a file piece by piece, since the segments of raft's log are large.
func inFile(path string, what []byte) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	r := bufio.NewReaderSize(f, 32<<10)
	for {
		b, err := r.Peek(r.Size())
		if found := bytes.Contains(b, what); found || errors.Is(err, io.EOF) {
			return found, nil
		} else if err != nil {
			return false, err
		}
		_, _ = r.Discard(len(b) - len(what)) // the pieces overlap; Peek has buffered these bytes
	}
}

// purged waits until the cluster's only node reports that a redacted payload is gone from its
// disk, or why it isn't.
func (n *testNode) purged(t *sim.T, ctx context.Context, sequence uint64) nodeapi.MemberPurge {
	t.Helper()
	if _, err := n.Await(ctx, nodeapi.Consistency{}); err != nil { // until it leads
		t.Fatal(err)
	}
	for {
		members, err := n.Purged(ctx, sequence)
		if err != nil || len(members) != 1 || !members[0].Answers {
			t.Fatalf("%+v, %v", members, err)
		}
		if m := members[0]; !m.Gone.IsZero() || m.Problem != "" {
			return m
		}
	}
}

// TestPurgeWhileSentAgain checks that a client can't bring a payload back to a disk by sending
// its event again and again while it is redacted. This must hold for every leader and both log
// backends, whether or not the redaction requires approval.
func TestPurgeWhileSentAgain(t *testing.T) {
	t.Parallel()
	cluster := newCluster(t, gates.Development, gates.Override{Kind: catalog.KindChainRedact, AtLeast: chain.Escalate})
	for name, change := range map[string]func(*node.Config){
		"direct": func(*node.Config) {}, "approved": func(c *node.Config) { c.Cluster, c.Storage.LogBackend = cluster, raftstore.BoltDB },
	} {
		t.Run(name, func(t *testing.T) {
			rounds := 3
			if testing.Short() {
				rounds = 1
				if name == "approved" {
					t.Skip("make test-full runs it; TestRedactionOfRequest covers the purge after an approval")
				}
			}
			t.Parallel()
			sim.Test(t, func(t *sim.T) {
				ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
				defer cancel()
				nodes := startCluster(t, gates.Development, 3, func(c *node.Config) {
					c.Chaos = true
					change(c)
				})
				for _, n := range nodes { // so that each sender also tries while a redaction is being written
					t.Must(n.Faults().Apply(faults.Plan{Disk: faults.Disk{Slow: faults.Duration(10 * time.Millisecond), Stores: []faults.Store{faults.RaftLog}}}))
				}
				for i := range rounds {
					secret := make([]byte, 64)
					rand.Read(secret)
					e := event("purge", i)
					e.Kind, e.ContentType, e.Payload = "test.secret", "application/octet-stream", secret
					seq, err := nodes[0].append(ctx, e)
					if err != nil {
						t.Fatal(err)
					}
					sending, done := context.WithCancel(ctx)
					var senders sync.WaitGroup
					for i := range 6 {
						senders.Go(func() {
							for sending.Err() == nil {
								_, _ = nodes[i%3].submit(sending, e) // answered as a duplicate, or as redacted
								// That answer may take no time, and spinning senders would stop the clock.
								wait.For(sending, time.Duration(i+1)*time.Millisecond)
							}
						})
					}
					redacted := redactApproved(t, ctx, nodes[i%3], seq)
					_ = leader(t, ctx, nodes).TransferLeadership() // fails if another node already leads
					allPurged(t, ctx, nodes[i%3], redacted[0].Sequence)
					done()
					senders.Wait()
					for k, n := range nodes {
						if inFiles(t, n.cfg.DataDir, secret) {
							t.Errorf("round %d: it is on the disk of node %d again", i, k)
						}
					}
				}
			})
		})
	}
}

// redactApproved redacts an entry, and approves every request that this requires.
func redactApproved(t *sim.T, ctx context.Context, n *testNode, target uint64) []nodeapi.Redaction {
	t.Helper()
	for {
		done, err := n.Redact(ctx, local, []uint64{target}, "a test")
		if err == nil {
			return done
		}
		if api.CodeOf(err) != api.Escalated {
			t.Fatal(err)
		}
		if _, _, err := n.Decide(ctx, local, nodeapi.Decision{Request: api.AsError(err).Sequence, Approve: true}); err != nil {
			t.Fatal(err)
		}
	}
}

// TestRedactionOfRequest checks that a request's event doesn't commit while the redaction of
// the request waits for approval. If the redaction is approved, no copy of the payload is left.
// If it is rejected, the approved event commits.
func TestRedactionOfRequest(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		cluster := newCluster(t, gates.Development,
			gates.Override{Kind: catalog.KindChainRedact, AtLeast: chain.Escalate}, gates.Override{Kind: "tool.register", AtLeast: chain.Escalate})
		n := startCluster(t, gates.Development, 1, func(c *node.Config) { c.Cluster = cluster })[0]
		for _, approve := range []bool{true, false} {
			secret := rand.Text()
			e := event(fmt.Sprint("redacted-", approve), 0)
			e.Kind, e.Payload = "tool.register", fmt.Appendf(nil, `{"tool_name":%q}`, secret)
			_, err := n.append(ctx, e)
			if api.CodeOf(err) != api.Escalated {
				t.Fatal(err)
			}
			request := api.AsError(err).Sequence
			_, err = n.Redact(ctx, local, []uint64{request}, "a test")
			if api.CodeOf(err) != api.Escalated {
				t.Fatal(err)
			}
			redaction := api.AsError(err).Sequence
			if _, decided, err := n.Decide(ctx, local, nodeapi.Decision{Request: request, Approve: true}); err != nil || decided {
				t.Fatalf("decided %t, %v", decided, err)
			}
			if d := n.requests(); len(d) != 2 || d[0].State != "stayed" {
				t.Fatalf("%+v", d)
			}
			if _, _, err := n.Decide(ctx, local, nodeapi.Decision{Request: redaction, Approve: approve, Reason: "a test"}); err != nil {
				t.Fatal(err)
			}
			if !approve {
				for api.CodeOf(err) == api.Escalated { // until the leader has committed it
					size := n.View().Head().Size
					if _, err = n.append(ctx, e); api.CodeOf(err) == api.Escalated {
						err = cmp.Or(n.AwaitSize(ctx, size+1), err)
					}
				}
				if err != nil {
					t.Errorf("the redaction was rejected, but the event does not commit: %v", err)
				}
				continue
			}
			done, err := n.Redact(ctx, local, []uint64{request}, "a test")
			if err != nil || len(done) != 1 {
				t.Fatalf("%+v, %v", done, err)
			}
			if m := n.purged(t, ctx, done[0].Sequence); m.Problem != "" || inFiles(t, n.cfg.DataDir, []byte(secret)) {
				t.Errorf("the payload is still on the disk, and %+v", m)
			}
		}
	})
}

// allPurged waits until all nodes report that a redacted payload is gone from their disks.
func allPurged(t *sim.T, ctx context.Context, n *testNode, sequence uint64) {
	t.Helper()
	t.Await(func() error {
		members, err := n.Purged(ctx, sequence)
		t.Must(err)
		if slices.ContainsFunc(members, func(m nodeapi.MemberPurge) bool { return m.Gone.IsZero() }) {
			return fmt.Errorf("the payload isn't gone everywhere: %+v", members)
		}
		return nil
	})
}

// TestPurgeIsResumed stops a node before it could record that redacted bytes are gone.
func TestPurgeIsResumed(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		n := startCluster(t, gates.Development, 1, nil)[0]
		secret := make([]byte, 64)
		rand.Read(secret)
		e := event("purge", 0)
		e.Kind, e.ContentType, e.Payload = "test.secret", "application/octet-stream", secret
		seq, err := n.append(ctx, e)
		if err != nil || !inFiles(t, n.cfg.DataDir, secret) {
			t.Fatalf("the payload is not on the disk: %v", err)
		}
		// A file can't replace a directory that isn't empty.
		note := filepath.Join(n.cfg.DataDir, "purged.json")
		if err := os.MkdirAll(filepath.Join(note, "in the way"), 0o700); err != nil {
			t.Fatal(err)
		}
		done, err := n.Redact(ctx, local, []uint64{seq}, "a test")
		if err != nil || len(done) != 1 || done[0].Target != seq {
			t.Fatalf("%+v, %v", done, err)
		}
		if m := n.purged(t, ctx, done[0].Sequence); !m.Gone.IsZero() {
			t.Fatalf("it was not noted, and %+v", m)
		}
		n.stop()
		if err := os.RemoveAll(note); err != nil {
			t.Fatal(err)
		}

		n = n.again()
		first := n.purged(t, ctx, done[0].Sequence)
		if first.Gone.IsZero() || inFiles(t, n.cfg.DataDir, secret) {
			t.Fatalf("after a restart: %+v", first)
		}
		n.stop()
		<-time.After(time.Second) // so that a repeated purge would have another time
		n = n.again()
		if again := n.purged(t, ctx, done[0].Sequence); !again.Gone.Equal(first.Gone) {
			t.Errorf("what is done was done again: at %v and %v", first.Gone, again.Gone)
		}
		n.stop()

		// The node must ignore a file that belongs to another chain.
		b, err := os.ReadFile(note)
		if err != nil {
			t.Fatal(err)
		}
		var of map[string]any
		if err := json.Unmarshal(b, &of); err != nil {
			t.Fatal(err)
		}
		of["hash"] = "0000000000000000000000000000000000000000000000000000000000000000"
		b, err = json.Marshal(of)
		if err := errors.Join(err, os.WriteFile(note, b, 0o600)); err != nil {
			t.Fatal(err)
		}
		n = n.again()
		if again := n.purged(t, ctx, done[0].Sequence); !again.Gone.After(first.Gone) {
			t.Errorf("after a note about another chain: %+v, first %v", again, first.Gone)
		}
	})
}

// TestPurgeTimeStays checks that neither a later redaction nor a restart changes when a payload was deleted.
func TestPurgeTimeStays(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		n := startCluster(t, gates.Development, 1, nil)[0]
		times := make(map[uint64]time.Time)
		for i := range 2 {
			seq, err := n.append(ctx, event("purge", i))
			if err != nil {
				t.Fatal(err)
			}
			done, err := n.Redact(ctx, local, []uint64{seq}, "a test")
			if err != nil {
				t.Fatal(err)
			}
			times[done[0].Sequence] = n.purged(t, ctx, done[0].Sequence).Gone
			<-time.After(time.Second) // so that the next purge has another time
		}
		n.stop()
		n = n.again()
		for redaction, want := range times {
			if got := n.purged(t, ctx, redaction).Gone; got.IsZero() || !got.Equal(want) {
				t.Errorf("redaction %d was done at %v, and now at %v", redaction, want, got)
			}
		}
	})
}

// TestRedactAnywhere redacts entries and adds a hold through a follower.
func TestRedactAnywhere(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		nodes := startCluster(t, gates.Staging, severalNodes(), nil)
		leader := leader(t, ctx, nodes)
		n := nodes[0]
		if n == leader {
			n = nodes[1]
		}
		var seqs []uint64
		for i := range 3 {
			seq, err := n.append(ctx, event("anywhere", i))
			if err != nil {
				t.Fatal(err)
			}
			seqs = append(seqs, seq)
		}
		hold := catalog.ChainHold{HoldID: "case", Kind: "hnsw.insert", Reason: "r"}
		held, err := n.AddHold(ctx, local, hold)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := leader.AddHold(ctx, local, hold); err != nil || again != held {
			t.Errorf("the same hold again is entry %d, %v, want %d", again, err, held)
		}
		want := func(what string, code api.Code, seqs ...uint64) {
			t.Helper()
			if done, err := n.Redact(ctx, local, seqs, "a test"); api.CodeOf(err) != code {
				t.Errorf("%s: %+v, %v, want %s", what, done, err, code)
			}
		}
		want("held", api.Held, seqs[0])
		want("of workspace system", api.Precondition, held)
		want("not there", api.NotFound, 1<<40)
		if _, err := n.ReleaseHold(ctx, local, "case", "over"); err != nil {
			t.Fatal(err)
		}
		if _, err := n.AddHold(ctx, local, hold); api.CodeOf(err) != api.Conflict {
			t.Errorf("a hold under a used id: %v", err)
		}
		want("one of several", api.Precondition, seqs[0], held)
		if rec, err := n.Record(ctx, seqs[0]); err != nil || rec.Envelope == nil {
			t.Errorf("entry %d went with a request that was refused (%v)", seqs[0], err)
		}
		done, err := n.Redact(ctx, local, append(seqs, seqs[0]), "a test")
		if err != nil || len(done) != 3 {
			t.Fatalf("%+v, %v", done, err)
		}
		for _, r := range done {
			if rec, err := n.Record(ctx, r.Target); err != nil || rec.Envelope != nil {
				t.Errorf("entry %d is there after its redaction (%v)", r.Target, err)
			}
		}
		if again, err := leader.Redact(ctx, local, seqs[2:], "another reason"); err != nil || again[0] != done[2] {
			t.Errorf("redacted again: %+v, %v, want %+v", again, err, done[2])
		}
		sameChains(t, ctx, nodes)
	})
}

// TestRedactApproved checks the redaction of an approved event. One copy is beside its request,
// the other in the event's own entry. Whichever one the caller names, both must go, and sending
// the event again must not bring the payload back to the disk.
func TestRedactApproved(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		cluster := newCluster(t, gates.Development, gates.Override{Kind: "tool.register", AtLeast: chain.Escalate})
		n := startCluster(t, gates.Development, 1, func(c *node.Config) { c.Cluster = cluster })[0]
		approved := func(id string) (e chain.Event, secret string, request, sealed uint64) {
			t.Helper()
			secret = rand.Text()
			e = event("approved", 0)
			e.ID, e.Kind, e.Payload, e.DeclaredEffect = id, "tool.register", fmt.Appendf(nil, `{"tool_name":%q}`, secret), &chain.Effect{6000}
			_, err := n.append(ctx, e)
			if api.CodeOf(err) != api.Escalated {
				t.Fatal(err)
			}
			request = api.AsError(err).Sequence
			if _, decided, err := n.Decide(ctx, local, nodeapi.Decision{Request: request, Approve: true}); err != nil || !decided {
				t.Fatalf("decided %t, %v", decided, err)
			}
			if sealed, err = n.append(ctx, e); err != nil {
				t.Fatal(err)
			}
			return e, secret, request, sealed
		}
		for _, name := range []string{"request", "event"} {
			e, secret, request, sealed := approved(name)
			target := map[string]uint64{"request": request, "event": sealed}[name]
			done, err := n.Redact(ctx, local, []uint64{target}, "a test")
			if err != nil || len(done) != 2 || done[0].Target != target || done[0].Target+done[1].Target != request+sealed {
				t.Fatalf("%s: %+v, %v, want both of %d and %d", name, done, err, request, sealed)
			}
			if again, err := n.Redact(ctx, local, []uint64{target}, "a test"); err != nil || fmt.Sprint(again) != fmt.Sprint(done) {
				t.Errorf("%s again: %+v, %v, want %+v", name, again, err, done)
			}
			if m := n.purged(t, ctx, max(done[0].Sequence, done[1].Sequence)); m.Problem != "" || inFiles(t, n.cfg.DataDir, []byte(secret)) {
				t.Errorf("%s: the payload is on the disk still, and %+v", name, m)
			}
			if _, err := n.append(ctx, e); api.CodeOf(err) != api.NotComparable || inFiles(t, n.cfg.DataDir, []byte(secret)) {
				t.Errorf("%s: sent again it is on the disk, or %v", name, err)
			}
		}
	})
}

// TestRedactionWaits checks that redactions require approval in production. An approved event
// has two copies to redact, which share one request.
func TestRedactionWaits(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		n := startCluster(t, gates.Production, 1, nil)[0]
		e := event("approved", 0)
		e.Kind, e.Payload, e.DeclaredEffect = "tool.register", []byte(`{"tool_name":"t"}`), &chain.Effect{6000}
		decide := func(request uint64) {
			t.Helper()
			if _, decided, err := n.Decide(ctx, local, nodeapi.Decision{Request: request, Approve: true}); err != nil || !decided {
				t.Fatalf("request %d: decided %t, %v", request, decided, err)
			}
		}
		_, err := n.append(ctx, e)
		if api.CodeOf(err) != api.Escalated {
			t.Fatal(err)
		}
		request := api.AsError(err).Sequence
		decide(request)
		sealed, err := n.append(ctx, e)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 { // the second call finds the request waiting
			_, err = n.Redact(ctx, local, []uint64{sealed}, "a test")
			docket := n.requests()
			if len(docket) != 1 || api.CodeOf(err) != api.Escalated {
				t.Fatalf("%+v, %v", docket, err)
			}
			for _, r := range docket {
				if !strings.Contains(err.Error(), fmt.Sprint(r.Sequence)) {
					t.Errorf("%q does not name request %d", err, r.Sequence)
				}
			}
			if rec, err := n.Record(ctx, sealed); err != nil || rec.Envelope == nil {
				t.Fatalf("entry %d is redacted before anybody approved it (%v)", sealed, err)
			}
		}
		docket := n.requests()
		for _, r := range docket {
			decide(r.Sequence)
		}
		if done, err := n.Redact(ctx, local, []uint64{sealed}, "a test"); err != nil || len(done) != 2 {
			t.Errorf("%+v, %v", done, err)
		}
		for _, seq := range []uint64{request, sealed} {
			if rec, err := n.Record(ctx, seq); err != nil || rec.Beside != nil || seq == sealed && rec.Envelope != nil {
				t.Errorf("entry %d still has what was redacted (%v)", seq, err)
			}
		}
	})
}

// TestRedactWaiting checks that redacting a request deletes the event that waits in it, and
// that the event isn't accepted again.
func TestRedactWaiting(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		cluster := newCluster(t, gates.Development, gates.Override{Kind: "tool.register", AtLeast: chain.Escalate})
		n := startCluster(t, gates.Development, 1, func(c *node.Config) { c.Cluster = cluster })[0]
		secret := rand.Text()
		e := event("waiting", 0)
		e.Kind, e.Payload, e.DeclaredEffect = "tool.register", fmt.Appendf(nil, `{"tool_name":%q}`, secret), &chain.Effect{6000}
		_, err := n.append(ctx, e)
		if api.CodeOf(err) != api.Escalated {
			t.Fatal(err)
		}
		done, err := n.Redact(ctx, local, []uint64{api.AsError(err).Sequence}, "a test")
		if err != nil || len(done) != 1 {
			t.Fatalf("%+v, %v", done, err)
		}
		n.purged(t, ctx, done[0].Sequence)
		if d := n.requests(); len(d) != 0 {
			t.Errorf("it waits still: %+v", d)
		}
		if _, err := n.append(ctx, e); api.CodeOf(err) != api.NotComparable || inFiles(t, n.cfg.DataDir, []byte(secret)) {
			t.Errorf("sent again it is on the disk, or %v", err)
		}
	})
}

// TestDeniedPayloadIsNowhere searches the disks for the payload of a denied event.
func TestDeniedPayloadIsNowhere(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		nodes := startCluster(t, gates.Production, severalNodes(), nil)
		leader(t, ctx, nodes)
		run := func(id string, effect *chain.Effect) (secret string, code api.Code) {
			secret = rand.Text()
			e := event("denied", 0)
			e.ID, e.Kind, e.Payload, e.DeclaredEffect = id, "tool.register", fmt.Appendf(nil, `{"tool_name":%q}`, secret), effect
			_, err := nodes[1].append(ctx, e)
			return secret, api.CodeOf(err)
		}
		denied, code := run("denied", &chain.Effect{10_000})
		if code != api.GateDenied {
			t.Fatalf("it is not denied: %q", code)
		}
		sealed, code := run("sealed", nil)
		if code != "" {
			t.Fatal(code)
		}
		sameChains(t, ctx, nodes)
		for _, n := range nodes {
			if !inFiles(t, n.cfg.DataDir, []byte(sealed)) {
				t.Errorf("%s has no payload: this test shows nothing", n.cfg.Name)
			}
			if inFiles(t, n.cfg.DataDir, []byte(denied)) {
				t.Errorf("%s has the payload of the denied event", n.cfg.Name)
			}
		}
	})
}

// TestRedactPermitted checks that redacting a report also deletes the command and data that its
// permit recorded. If people approved the permit, these stay, and the answer names the permit.
func TestRedactPermitted(t *testing.T) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		cluster := newCluster(t, gates.Development, gates.Override{Kind: "tool.deploy", AtLeast: chain.Warn}, gates.Override{Kind: "tool.register", AtLeast: chain.Escalate})
		n := startCluster(t, gates.Development, 1, func(c *node.Config) { c.Cluster = cluster })[0]
		leader(t, ctx, []*testNode{n})
		for name, kind := range map[string]string{"at once": "tool.execute", "with a warning": "tool.deploy", "approved": "tool.register"} {
			approved := name == "approved"
			command, data := rand.Text(), rand.Text()
			a := nodeapi.Authorization{
				ID: name, Workspace: "default", Source: "permitted", Kind: kind, Subject: "s", TTL: time.Hour,
				Command: []string{"run", command}, Data: fmt.Sprintf(`{"tool_name":%q}`, data),
			}
			a.ArgsHash = catalog.ArgsHash(a.Command, a.Data)
			permit, expires, err := n.Authorize(ctx, local, a)
			if approved && api.CodeOf(err) == api.Escalated {
				e := api.AsError(err)
				if _, _, err := n.Decide(ctx, local, nodeapi.Decision{Request: e.Sequence, Approve: true}); err != nil {
					t.Fatal(err)
				}
				permit, expires, err = n.Authorize(ctx, local, a)
			}
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if again, until, err := n.Authorize(ctx, local, a); err != nil || again.Sequence != permit.Sequence || until != expires {
				t.Errorf("%s: asked again: %+v, %v, want %+v", name, again, err, permit)
			}
			e := event("permitted", 0)
			e.ID, e.Kind, e.Subject, e.Causes = name, kind, a.Subject, []uint64{permit.Sequence}
			e.Payload = fmt.Appendf(nil, `{"tool":%q,"tool_name":%[1]q,"name":"n","version":"1","tree_path":"p","module_hash":"m","gate_action":"g","agent_id":"a","command":%q,"args_hash":%q}`, data, command, a.ArgsHash)
			reported, err := n.append(ctx, e)
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			want := uint64(0)
			if approved {
				want = permit.Sequence
			}
			done, err := n.Redact(ctx, local, []uint64{reported}, "a test")
			if err != nil || len(done) != 1 || done[0].Kept != want {
				t.Fatalf("%s: %+v, %v, want %d to be kept", name, done, err, want)
			}
			n.purged(t, ctx, done[0].Sequence)
			for _, secret := range []string{command, data} {
				if inFiles(t, n.cfg.DataDir, []byte(secret)) != approved {
					t.Errorf("%s: it is on the disk: %t", name, !approved)
				}
			}
		}
	})
}
