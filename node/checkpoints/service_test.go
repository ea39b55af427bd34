package checkpoints

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/test/kit/level"
)

// await returns a member's final checkpoint of at least size entries.
func (c *cluster) await(id string, size uint64) *Final {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 20*time.Second)
	defer cancel()
	f, err := c.members[id].Await(ctx, size, false)
	if err != nil {
		c.t.Fatalf("%s: %v; %+v", id, err, c.members[c.leader()].Status())
	}
	return f
}

// never asserts that nothing newer becomes final at the leader, and returns the leader's status.
func (c *cluster) never() Status {
	c.t.Helper()
	size := c.members[c.leader()].Size()
	ctx, cancel := context.WithTimeout(c.t.Context(), 20*time.Second)
	defer cancel()
	if f, err := c.members[c.leader()].Await(ctx, size, false); err == nil {
		c.t.Fatalf("%d entries are final, signed by %v", f.Note.Checkpoint.Size, f.Signed)
	}
	return c.members[c.leader()].Status()
}

// TestFinalEverywhere checks that every member gets a final checkpoint with the right root, which
// satisfies the policy derived from that member's chain. It also checks that the keys spread
// without help.
func TestFinalEverywhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, func(id string, cfg *Config) { cfg.MLDSA = id == "n2" })
		c.grow(10)
		c.await("n1", 1)
		// Wait for all keys. Each is published in an entry, which must become final too.
		time.Sleep(30 * time.Second)
		for _, id := range c.order {
			m := c.members[id]
			f := c.await(id, m.Size())
			root, _ := m.RootAt(f.Note.Checkpoint.Size)
			if p := f.Note.Checkpoint; p.Root != root || p.Origin != "exonode/"+testID.String()+"/0" {
				t.Errorf("%s: %+v, its root is %v", id, p, root)
			}
			view := m.fsm.View()
			policy := Policy(view.Origin(), view.Genesis().LogKey, Voters(view))
			j, err := policy.Verify(f.Note)
			if err != nil || len(j.Cosigned) != 4 {
				t.Errorf("%s: cosigned %d times: %v", id, len(j.Cosigned), err)
			}
			if again, err := checkpoint.ParsePolicy([]byte(policy.String())); err != nil || again.String() != policy.String() {
				t.Errorf("the policy is not read again: %v\n%s", err, policy)
			}
			if m.key(view) == nil {
				t.Errorf("%s does not have the log's key", id)
			}
		}
		// Any member can take over as leader.
		c.leading.Store("n3")
		c.grow(1)
		c.await("n1", c.members["n1"].Size())
		// One voter may be down, but not two.
		c.members["n1"].down.Store(true)
		c.grow(1)
		if f := c.await("n3", c.members["n3"].Size()); len(f.Signed) != 2 || f.Signed[nodeID("n1")] {
			t.Errorf("signed by %v", f.Signed)
		}
		c.members["n2"].down.Store(true)
		c.grow(1)
		s := c.never()
		if len(s.Refusals) != 2 || !strings.Contains(s.Problem, "1 of 3 voters cosigned") {
			t.Errorf("%+v", s)
		}
	})
}

// TestNothingMoves checks that a cluster without new entries makes no new checkpoints.
func TestNothingMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		f := c.members["n1"].Final()
		if f == nil || f.Note.Checkpoint.Size != c.members["n1"].Size() {
			t.Fatalf("%v of %d", f, c.members["n1"].Size())
		}
		time.Sleep(time.Minute)
		if again := c.members["n1"].Final(); again != f {
			t.Errorf("another checkpoint of the same tree")
		}
	})
}

// TestInterval checks that a growing chain gets at most one checkpoint per interval, but gets one
// at once if a caller waits for it.
func TestInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		made := make(map[*Final]bool)
		for range 100 {
			c.grow(1)
			time.Sleep(100 * time.Millisecond)
			made[c.members["n1"].Final()] = true
		}
		if n := len(made); n < 8 || n > 12 {
			t.Errorf("%d checkpoints in 10 s", n)
		}
		c.grow(1)
		began := time.Now()
		c.await("n2", c.members["n2"].Size())
		if took := time.Since(began); took > 300*time.Millisecond {
			t.Errorf("who waited got it after %v", took)
		}
	})
}

// TestPatchedLeader checks a leader that commits an event with a permit although policy says
// otherwise. No voter cosigns that event or a later one, not even the leader itself.
func TestPatchedLeader(t *testing.T) {
	for _, want := range []chain.Decision{chain.Deny, chain.Escalate} {
		t.Run(fmt.Sprint(want), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3, nil)
				time.Sleep(time.Minute)
				p := c.event("tool.execute", "patched", `{"tool":"t"}`)
				p.DeclaredEffect = &chain.Effect{10_000}
				if want == chain.Escalate {
					p.DeclaredEffect = &chain.Effect{7_000}
				}
				view := c.members["n1"].fsm.View()
				if p.Verdict = view.Evaluate(&p, 0); p.Verdict.Decision != want {
					t.Fatalf("policy says %v, the test is about %v", p.Verdict.Decision, want)
				}
				p.Verdict.Decision = chain.Permit
				at := c.members["n1"].Size()
				c.seal(p)
				c.grow(3)
				s := c.never()
				for _, id := range c.order {
					if why := s.Refusals[nodeID(id)]; !strings.Contains(why, fmt.Sprintf("an entry failed verification, so this node does not cosign it: entry %d: ", at)) || !strings.Contains(why, "verdict") {
						t.Errorf("%s refuses since %q", id, why)
					}
				}
				if s.Size > at {
					t.Errorf("%d entries are final, the patched one is %d", s.Size, at)
				}
				// The entries before it are valid, so they may still be signed.
				n1 := c.members["n1"]
				n, err := n1.sign(n1.fsm.View(), at)
				if err == nil {
					_, err = c.members["n2"].serveCosign(t.Context(), n.Bytes())
				}
				if err != nil && !errors.Is(err, signing.ErrOlder) {
					t.Error(err)
				}
			})
		})
	}
}

// TestAhead checks that a voter doesn't cosign entries with timestamps ahead of its clock until
// the clock has caught up.
func TestAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		ahead := 10 * time.Minute
		if testing.Short() {
			ahead = 2 * time.Minute // the leader tries every second
		}
		c.members["n1"].ahead.Store(int64(maxAhead + ahead))
		c.grow(1)
		if s := c.never(); !strings.Contains(s.Problem, "ahead of this node's clock") {
			t.Errorf("%+v", s)
		}
		time.Sleep(time.Minute)
		if s := c.members["n1"].Status(); s.Stalled() != s.Problem || s.Problem == "" {
			t.Errorf("after a minute: %+v", s)
		}
		// The followers get the reason from the leader, if it responds.
		if s := c.members["n2"].Explained(t.Context()); !strings.Contains(s.Problem, "ahead of this node's clock") || len(s.Refusals) != 2 {
			t.Errorf("a follower: %+v", s)
		}
		c.members["n1"].hangs.Store(true)
		if s := c.members["n2"].Explained(t.Context()); s.Size == 0 {
			t.Errorf("a follower whose leader hangs: %+v", s)
		}
		c.members["n1"].hangs.Store(false)
		time.Sleep(ahead)
		c.await("n2", c.members["n2"].Size())
	})
}

// TestBehindVoter checks that the leader waits briefly for a voter that is behind, and that the
// voter signs nothing that it has not applied.
func TestBehindVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, nil)
		time.Sleep(time.Minute)
		c.grow(1, "n1")
		s := c.never()
		if why := s.Refusals[nodeID("n2")]; !strings.Contains(why, "this node is behind") {
			t.Errorf("%+v", s)
		}
	})
}

// TestNewKeys checks that new voters count once the previous voters have made a checkpoint final
// that covers the change. The chain records that checkpoint, and readers who trust only the
// previous voters can verify it.
func TestNewKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		n1 := c.members["n1"]
		was := n1.fsm.View().Trusted()
		if len(was) != 3 || len(was[0].Keys) != 1 {
			t.Fatalf("%v voters are recorded", was)
		}
		old := Policy(n1.fsm.View().Origin(), n1.fsm.View().Genesis().LogKey, Voters(n1.fsm.View()))
		// Add two voters. They can't confirm themselves: that takes a quorum of the previous
		// three.
		c.join("n4", "n5")
		c.vote(c.order...)
		time.Sleep(time.Minute)
		view := n1.fsm.View()
		if now := view.Trusted(); len(now) != 5 || len(now[4].Keys) != 1 {
			t.Fatalf("%v voters are recorded", now)
		}
		recorded := c.recorded()
		last := recorded[len(recorded)-1]
		for name, p := range map[string]*checkpoint.Policy{"old": old, "new": Policy(view.Origin(), view.Genesis().LogKey, Voters(view))} {
			if _, err := p.Verify(last); err != nil {
				t.Errorf("the recorded checkpoint, by the %s voters: %v", name, err)
			}
		}
		if len(recorded) > 5 {
			t.Errorf("%d checkpoints are recorded", len(recorded))
		}
		// The new voters count now. Without n2 and n3, three of five voters remain, and only one
		// of them is an old one.
		c.members["n2"].down.Store(true)
		c.members["n3"].down.Store(true)
		c.grow(1)
		c.await("n4", c.members["n4"].Size())
	})
}

// TestOldKeysFirst checks that nothing becomes final without a quorum of the recorded voters,
// even if a quorum of the current ones has signed.
func TestOldKeysFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		c.join("n4", "n5")
		c.members["n2"].down.Store(true)
		c.members["n3"].down.Store(true)
		c.vote(c.order...)
		if s := c.never(); !strings.Contains(s.Problem, "3 of 5 voters cosigned") || !strings.Contains(s.Problem, "too few voters of the newest chain.checkpoint entry have confirmed the current voters") || s.Size == 0 {
			t.Errorf("%+v", s)
		}
		c.members["n2"].down.Store(false)
		c.await("n5", c.members["n5"].Size())
	})
}

// TestLogKeyIsForVoters checks that only voters get the log's key.
func TestLogKeyIsForVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		if seed, err := c.members["n1"].serveKey("stranger"); err == nil || seed != nil {
			t.Errorf("a stranger got %x, %v", seed, err)
		}
		if seed, err := c.members["n1"].serveKey(nodeID("n2")); err != nil || len(seed) != 32 {
			t.Errorf("a voter got %d bytes, %v", len(seed), err)
		}
	})
}

// TestPublishRefuses checks that a member rejects invalid final checkpoints.
func TestPublishRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(time.Minute)
		n2 := c.members["n2"]
		genuine := c.await("n2", n2.Size()).Note
		change := func(f func(*checkpoint.Note)) []byte {
			n, err := checkpoint.ParseNote(genuine.Bytes())
			c.must(err)
			f(n)
			return n.Bytes()
		}
		for name, b := range map[string][]byte{
			"no note":        []byte("x"),
			"another origin": change(func(n *checkpoint.Note) { n.Checkpoint.Origin += "x" }),
			"another root":   change(func(n *checkpoint.Note) { n.Checkpoint.Root[0]++ }),
			"a larger tree":  change(func(n *checkpoint.Note) { n.Checkpoint.Size += 100 }),
			"log alone":      change(func(n *checkpoint.Note) { n.Signatures = n.Signatures[:1] }),
			"not the log":    change(func(n *checkpoint.Note) { n.Signatures = n.Signatures[1:] }),
			"one cosigner":   change(func(n *checkpoint.Note) { n.Signatures = n.Signatures[:2] }),
			"a false cosignature": change(func(n *checkpoint.Note) {
				n.Signatures[3].Bytes[20]++
			}),
		} {
			if err := n2.servePublish(t.Context(), b); err == nil {
				t.Errorf("%s: taken", name)
			}
		}
		if err := n2.servePublish(t.Context(), genuine.Bytes()); err != nil {
			t.Errorf("the genuine one: %v", err)
		}
	})
}

// TestMemoryLasts checks that a node which restarts with another chain signs nothing that
// contradicts its earlier signatures.
func TestMemoryLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		time.Sleep(time.Minute)
		n1 := c.members["n1"]
		if f := n1.Final(); f.Note.Checkpoint.Size != n1.Size() {
			t.Fatalf("%d of %d entries are final", f.Note.Checkpoint.Size, n1.Size())
		}
		forged := n1.roots[len(n1.roots)-1]
		forged[0]++
		n1.start(nil)
		n1.mu.Lock()
		n1.roots[len(n1.roots)-1] = forged
		n1.mu.Unlock()
		if _, err := n1.sign(n1.fsm.View(), n1.Size()); !errors.Is(err, signing.ErrContradicts) {
			t.Errorf("it signs another tree after its restart: %v", err)
		}
	})
}

// TestFullDisk checks that nothing becomes final while the disk of the leader or a voter is full.
// The node logs that once, and recovers by itself when there is room again.
func TestFullDisk(t *testing.T) {
	for _, id := range []string{"n1", "n2"} {
		t.Run(id, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer
				c := newCluster(t, 2, func(of string, cfg *Config) {
					if of == id {
						cfg.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError}))
					}
				})
				time.Sleep(30 * time.Second) // until all keys are known
				for range 2 {
					synctest.Wait()
					log.Reset()
					c.members[id].disk.fill(true)
					c.grow(1)
					time.Sleep(30 * time.Second)
					synctest.Wait()
					size := c.members["n1"].Size()
					if s := c.members["n1"].Status(); s.Size == size || !strings.Contains(s.Problem, errFull.Error()) {
						t.Errorf("the disk is full: %+v", s)
					}
					if n := strings.Count(log.String(), "\n"); n != 1 || !strings.Contains(log.String(), "could not be written and is unchanged") {
						t.Errorf("%d lines, want 1 about the disk:\n%s", n, log.String())
					}
					c.members[id].disk.fill(false)
					c.await("n1", size)
				}
			})
		})
	}
}

// TestCrashAtCosign checks that a voter which crashes while cosigning has recorded its signature
// on disk before anyone can receive it. After a restart, the voter cosigns again.
func TestCrashAtCosign(t *testing.T) {
	level.RaceNightly(t)
	for _, at := range []struct {
		point faults.Point
		kept  bool
	}{{faults.BeforeCosign, false}, {faults.AfterCosign, true}} {
		t.Run(string(at.point), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				died := make(chan struct{})
				set := faults.New(faults.Config{
					Die: func() {
						close(died)
						<-t.Context().Done() // it no longer responds
						runtime.Goexit()
					},
				})
				c := newCluster(t, 3, func(id string, cfg *Config) {
					if id == "n2" {
						cfg.Faults = set
					}
				})
				time.Sleep(30 * time.Second) // until all keys are known
				n2, origin := c.members["n2"], c.members["n1"].fsm.View().Origin()
				if f := c.await("n1", n2.Size()); !f.Signed[nodeID("n2")] {
					t.Fatalf("signed by %v", f.Signed)
				}
				c.must(set.Apply(faults.Plan{Crash: faults.Crash{Point: at.point}}))
				c.grow(1)
				<-died
				n2.down.Store(true)
				size := n2.Size()
				if f := c.await("n1", size); f.Signed[nodeID("n2")] {
					t.Error("it crashed, and its signature is there")
				}
				memory, err := signing.OpenMemory("signed/"+cosignMemory, n2.disk)
				c.must(err)
				root, _ := n2.RootAt(size)
				if last, _ := memory.Last(origin); (last == signing.Head{Size: size, Root: root}) != at.kept {
					t.Errorf("on disk is that it signed %v, of %d entries", last, size)
				}
				n2.start(nil)
				n2.down.Store(false)
				c.grow(1)
				if f := c.await("n1", n2.Size()); !f.Signed[nodeID("n2")] {
					t.Errorf("after its restart it does not cosign: %v, %v", f.Signed, c.members["n1"].Status().Refusals)
				}
			})
		})
	}
}

// TestRestartCosigns checks that a voter cosigns again after a restart, and only verifies new
// entries. Its saved verification progress may be ahead of its last signature, or behind it.
func TestRestartCosigns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		time.Sleep(30 * time.Second) // until all keys are known
		n2 := c.members["n2"]
		for _, crashes := range []bool{false, true} {
			n2.stop()
			kept := n2.Size()
			n2.start(nil)
			n2.down.Store(!crashes) // it signs only before a crash
			c.grow(5)
			c.await("n1", n2.Size())
			n2.replayer.await(t.Context(), n2.Size())
			synctest.Wait()
			crashed := n2.disk.clone()
			n2.stop()
			if crashes {
				n2.disk = crashed
			} else {
				kept = n2.Size()
			}
			var lowest atomic.Uint64
			lowest.Store(math.MaxUint64)
			n2.start(func(_ string, cfg *Config) {
				cfg.Records = func(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
					lowest.Store(min(lowest.Load(), from))
					return n2.records(ctx, from, to)
				}
			})
			n2.down.Store(false)
			c.grow(1)
			if f := c.await("n1", n2.Size()); !f.Signed[nodeID("n2")] || lowest.Load() != kept-1 {
				t.Errorf("crashes: %v; it cosigned: %v, and read from entry %d on, with %d replayed before", crashes, f.Signed[nodeID("n2")], lowest.Load(), kept)
			}
		}
	})
}

func TestTrim(t *testing.T) {
	note := &checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Origin: "o", Size: 1}}
	add := func(name string, typ checkpoint.KeyType, size int) checkpoint.Key {
		k := checkpoint.Key{Name: name, Type: typ, Public: make([]byte, size)}
		note.Add(checkpoint.Signature{Name: name, KeyID: k.ID(), Bytes: []byte{1}})
		return k
	}
	add("o", checkpoint.Log, 32)
	var voters []Voter
	for i := range 9 {
		id := fmt.Sprint("n", i)
		voters = append(voters, Voter{id, []checkpoint.Key{
			add(id, checkpoint.Cosigner, 32), add(id, checkpoint.MLDSACosigner, 1312),
		}})
	}
	out := trim(note, voters)
	if len(out.Signatures) != maxSignatures {
		t.Fatalf("%d signatures", len(out.Signatures))
	}
	for i, s := range out.Signatures[1:10] {
		if k := voters[i].Keys[0]; s.KeyID != k.ID() {
			t.Errorf("signature %d is of key %08x, want the Ed25519 one of %s", i+1, s.KeyID, k.Name)
		}
	}
}

// TestRoomForWitnesses checks that a note with signatures of MaxWitnesses outside witnesses still
// has room for a quorum of the voters.
func TestRoomForWitnesses(t *testing.T) {
	for n := 1; n <= 9; n++ {
		note := &checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Origin: "o", Size: 1}}
		add := func(name string, typ checkpoint.KeyType, size int) checkpoint.Key {
			k := checkpoint.Key{Name: name, Type: typ, Public: make([]byte, size)}
			note.Add(checkpoint.Signature{Name: name, KeyID: k.ID(), Bytes: []byte{1}})
			return k
		}
		add("o", checkpoint.Log, 32)
		cosigners := make(map[string]bool)
		var voters []Voter
		for i := range n {
			id := fmt.Sprint("n", i)
			cosigners[id] = true
			voters = append(voters, Voter{id, []checkpoint.Key{add(id, checkpoint.Cosigner, 32), add(id, checkpoint.MLDSACosigner, 1312)}})
		}
		for i := range MaxWitnesses {
			add(fmt.Sprint("w", i), checkpoint.Cosigner, 32)
		}
		logs, outside, by := 0, 0, make(map[string]bool)
		for _, s := range trim(note, voters).Signatures {
			switch {
			case s.Name == "o":
				logs++
			case cosigners[s.Name]:
				by[s.Name] = true
			default:
				outside++
			}
		}
		if logs != 1 || outside != MaxWitnesses || !quorum(by, voters) {
			t.Errorf("%d voters: signatures of %d logs, %d witnesses and voters %v", n, logs, outside, by)
		}
	}
}

// TestWitnessesRefused checks that Open rejects policies with witnesses that can't be asked.
func TestWitnessesRefused(t *testing.T) {
	at := func(urls ...string) (p checkpoint.Policy) {
		for i, url := range urls {
			p.Witnesses = append(p.Witnesses, checkpoint.PolicyWitness{Name: fmt.Sprint("w", i), URL: url})
		}
		p.Quorum = "w0"
		return p
	}
	for want, p := range map[string]checkpoint.Policy{
		"no room for":              at(make([]string, MaxWitnesses+1)...),
		"names no witness":         {Quorum: checkpoint.NoQuorum},
		"w1 has no address":        at("https://w.example", ""),
		`w0 has address "ftp://w"`: at("ftp://w"),
		`w0 has address "w:7480"`:  at("w:7480"),
		`w0 has address "https:/"`: at("https:/"),
	} {
		if _, err := Open(Config{FS: &files{m: map[string][]byte{}}, Witnesses: &p}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

// TestVotersWithoutKeys checks that voters without keys count: a policy requires more of the
// others, and can't be met if there are too few of those.
func TestVotersWithoutKeys(t *testing.T) {
	keyed := func(id string) Voter {
		return Voter{id, []checkpoint.Key{{Name: fsm.CosignerName(id), Type: checkpoint.Cosigner, Public: append([]byte(id), make([]byte, 30)...)}}}
	}
	voters := []Voter{keyed("n1"), keyed("n2"), {NodeID: "n3"}, {NodeID: "n4"}}
	if quorum(map[string]bool{"n1": true, "n2": true}, voters) {
		t.Error("two of four are a quorum")
	}
	if quorum(nil, nil) {
		t.Error("none of none is a quorum")
	}
	if p := Policy("o", [32]byte{}, voters); p.Quorum != checkpoint.NoQuorum {
		t.Errorf("a quorum that can't be met:\n%s", p)
	}
	p := Policy("o", [32]byte{}, voters[:3])
	if g := p.Groups[len(p.Groups)-1]; g.Threshold != 2 || len(g.Members) != 2 {
		t.Errorf("%s", p)
	}
}

// TestRestartWithoutQuorum checks that restarted nodes still serve the last final checkpoint,
// even if there is no leader and the voters have changed.
func TestRestartWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.grow(5)
		time.Sleep(time.Minute)
		was := c.await("n1", c.members["n1"].Size())
		c.leading.Store("")
		c.vote("n1", "n4", "n5")
		for _, id := range c.order {
			m := c.members[id]
			m.start(nil)
			f, err := m.Await(t.Context(), was.Note.Checkpoint.Size, false)
			if err != nil || string(f.Bytes) != string(was.Bytes) {
				t.Errorf("%s has %+v, %v", id, f, err)
			}
		}
		// A saved checkpoint that doesn't match the chain is ignored.
		n1 := c.members["n1"]
		other := *was.Note
		other.Checkpoint.Root[0]++
		c.must(n1.disk.WriteFile(finalFile, other.Bytes()))
		n1.start(nil)
		time.Sleep(time.Minute)
		if f := n1.Final(); f != nil {
			t.Errorf("a damaged one is served: %s", f.Bytes)
		}
	})
}
