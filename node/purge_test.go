package node_test

import (
	"bufio"
	"bytes"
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
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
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
