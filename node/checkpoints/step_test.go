package checkpoints

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

// reaches reports whether the leader's chain meets a condition within a time.
func (c *cluster) reaches(within time.Duration, condition func() bool) bool {
	leader := c.get(c.leader())
	deadline := time.After(within)
	for {
		synctest.Wait() // until all members have applied the newest entry
		if condition() {
			return true
		}
		select {
		case <-leader.grown(leader.Size()):
		case <-deadline:
			return false
		}
	}
}

// confirmed waits until the current keys are confirmed, and returns how long that took.
func (c *cluster) confirmed() time.Duration {
	c.t.Helper()
	began := time.Now()
	done := func() bool {
		view := c.get(c.leader()).fsm.View()
		return !Unconfirmed(view) && sameVoters(Voters(view), trusted(view))
	}
	if !c.reaches(time.Minute, done) {
		c.t.Fatal("the keys are not confirmed")
	}
	return time.Since(began)
}

// rotateKeys has a member rotate its keys for the first time, and waits for the confirmation.
func (c *cluster) rotateKeys(id string) time.Duration {
	c.t.Helper()
	m := c.get(id)
	c.must(m.RotateOwnKeys(1))
	if !c.reaches(time.Minute, func() bool { return m.own.Load().recordedIn(m.fsm.View()) }) {
		c.t.Fatal("the new keys are not in the chain")
	}
	return c.confirmed()
}

// steps returns the steps that a member serves.
func (c *cluster) steps(id string) []*checkpoint.Step {
	c.t.Helper()
	steps, err := c.get(id).Steps(c.t.Context())
	c.must(err)
	return steps
}

// leads reports whether the steps lead from a policy to the current keys.
func (c *cluster) leads(from *checkpoint.Policy) bool {
	c.t.Helper()
	for _, step := range c.steps("n2") {
		next, err := from.Follow(step)
		if err != nil {
			return false
		}
		from = next
	}
	return same(from, c.policy())
}

// TestStepsLeadFromEveryTrustFile takes a trust file before and in the middle of each kind of change.
func TestStepsLeadFromEveryTrustFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.confirmed()
		c.join("n4", "n5")
		announced := func(id string) {
			m := c.get(id)
			c.must(m.announce(m.own.Load()))
		}
		announced("n4")
		announced("n5")
		changes := []func(){
			func() { c.vote("n1", "n2", "n3", "n4") },
			func() { c.vote("n1", "n2", "n4") },
			c.rotate,
			func() { c.rotate(); c.rotate() },
			func() { c.rotateKeys("n1") },
			func() { c.leading.Store("n2"); c.rotateKeys("n2") },
			func() { c.get("n4").down.Store(true); c.vote("n1", "n2") },
			func() { c.vote("n1", "n2", "n5") },
		}
		var files []*checkpoint.Policy
		for _, change := range changes {
			files = append(files, c.policy())
			change()
			files = append(files, c.policy())
			if took := c.confirmed(); took > 5*time.Second {
				t.Errorf("a confirmation took %v", took)
			}
		}
		for _, file := range files {
			if !c.leads(file) {
				t.Errorf("the steps don't lead on from\n%s", file)
			}
		}
		steps := c.steps("n1")
		if len(steps) != 1+len(changes) {
			t.Errorf("%d steps for the formation and %d changes", len(steps), len(changes))
		}
		for i, step := range steps[1:] {
			if step.After != steps[i].Size || len(step.Bytes()) > 2048 {
				t.Errorf("after the step of size %d comes one of %d bytes:\n%s", steps[i].Size, len(step.Bytes()), step.Bytes())
			}
		}

		// The chain and the steps retire the same keys.
		bySteps := files[0]
		for _, step := range steps {
			var err error
			bySteps, err = bySteps.Follow(step)
			c.must(err)
		}
		byChain, err := c.follow(c.get("n1").Size(), files[0])
		if err != nil || byChain.Policy.String() != bySteps.String() {
			t.Errorf("the chain leads to %+v, %v, but the steps to\n%s", byChain, err, bySteps)
		}
		if c.reaches(time.Hour, func() bool { return len(c.steps("n1")) > len(steps) }) {
			t.Error("a step was added without a change")
		}
	})
}

// TestStepsAfterUpgrade changes keys while the chain has no steps. The first step must lead on from the first file.
func TestStepsAfterUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.get("n2").signsNoSteps.Store(true)
		c.get("n3").signsNoSteps.Store(true)
		c.confirmed()
		first := c.policy()
		c.rotate()
		c.confirmed()
		c.rotateKeys("n1")
		hasStep := func() bool { return len(c.steps("n1")) > 0 }
		if hasStep() {
			t.Fatal("the chain has a step before the upgrade")
		}
		c.get("n2").signsNoSteps.Store(false)
		c.get("n3").signsNoSteps.Store(false)
		if !c.reaches(time.Minute, hasStep) || !c.leads(first) {
			t.Errorf("the first file doesn't follow %d steps", len(c.steps("n1")))
		}
	})
}

// TestLeaderLacksEarlierLogKey upgrades a cluster whose leader has joined after a rotation of the log's key.
func TestLeaderLacksEarlierLogKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.get("n2").signsNoSteps.Store(true)
		c.get("n3").signsNoSteps.Store(true)
		c.confirmed()
		first := c.policy()
		c.rotate()
		c.confirmed()
		c.must(c.get("n1").disk.Remove(logKeyPath("keys", first.Logs[0].Key.Public)))
		c.get("n2").signsNoSteps.Store(false)
		c.get("n3").signsNoSteps.Store(false)
		if !c.reaches(time.Minute, func() bool { return len(c.steps("n1")) > 0 }) || !c.leads(first) {
			t.Errorf("the first file doesn't follow %d steps", len(c.steps("n1")))
		}
	})
}

// TestConfirmationWaitsForItsStep lets calls for steps fail for a while, or for good.
func TestConfirmationWaitsForItsStep(t *testing.T) {
	for name, outage := range map[string]time.Duration{"briefly": stepPatience / 2, "for good": time.Hour} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var until atomic.Int64
				c := newCluster(t, 3, func(_ string, cfg *Config) {
					call := cfg.Call
					cfg.Call = func(ctx context.Context, id, method string, request []byte) ([]byte, error) {
						if method == methodStep && time.Now().UnixNano() < until.Load() {
							return nil, errors.New("connection reset")
						}
						return call(ctx, id, method, request)
					}
				})
				c.confirmed()
				first := c.policy()
				until.Store(time.Now().Add(outage).UnixNano())
				took := c.rotateKeys("n2")
				if took > stepPatience+2*time.Second || c.leads(first) != (outage < stepPatience) {
					t.Errorf("the confirmation took %v, and there are %d steps", took, len(c.steps("n1")))
				}
			})
		})
	}
}

// TestStepWhileArchiveIsDown rotates keys on nodes that can't read the previous step.
func TestStepWhileArchiveIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.confirmed()
		first := c.policy()
		for _, id := range c.order {
			m := c.get(id)
			m.stop()
			m.archived.Store(m.Size())
			m.start(nil)
		}
		c.rotate()
		if took := c.confirmed(); took >= stepPatience {
			t.Errorf("the confirmation waited for %v", took)
		}
		if _, err := c.get("n2").Steps(t.Context()); err == nil {
			t.Error("a node serves steps although it can't read them all")
		}
		c.get("n2").archived.Store(0)
		if !c.leads(first) {
			t.Error("the first file doesn't follow")
		}
	})
}

// TestVoterSignsOnlyTrueSteps sends a voter steps that a lying leader might.
func TestVoterSignsOnlyTrueSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.confirmed()
		older := c.await("n1", 0).Note
		c.grow(1)
		view := c.get("n1").fsm.View()
		note := c.await("n1", view.Head().Size).Note
		stranger := c.get("n1").own.Load().current[0].Key()
		stranger.Name = "exonode/node/zzz"
		for want, change := range map[string]func(*checkpoint.Step, *checkpoint.Note){
			"":                       func(*checkpoint.Step, *checkpoint.Note) {},
			"other keys":             func(s *checkpoint.Step, _ *checkpoint.Note) { s.Voters = s.Voters[:1] },
			"other keys than":        func(s *checkpoint.Step, _ *checkpoint.Note) { s.Voters[2] = []checkpoint.Key{stranger} },
			"names other keys":       func(s *checkpoint.Step, _ *checkpoint.Note) { s.Log.Public = stranger.Public },
			"time is not":            func(s *checkpoint.Step, _ *checkpoint.Note) { s.Time++ },
			"chain lacks":            func(s *checkpoint.Step, _ *checkpoint.Note) { s.After = s.Size - 1 },
			"but its checkpoint":     func(s *checkpoint.Step, _ *checkpoint.Note) { s.Size += 100 },
			"not signed by the log":  func(_ *checkpoint.Step, n *checkpoint.Note) { n.Signatures = n.Signatures[1:] },
			signing.ErrOlder.Error(): func(s *checkpoint.Step, n *checkpoint.Note) { *n = *older; s.Size = n.Checkpoint.Size },
		} {
			step := &checkpoint.Step{Size: view.Head().Size, Time: view.Head().Time, Log: logKeys(view)[0], Voters: keysOf(Voters(view))}
			n := *note
			change(step, &n)
			request, err := json.Marshal(stepRequest{Note: string(n.Bytes()), Step: string(step.Bytes())})
			c.must(err)
			_, err = c.get("n2").serveStep(t.Context(), request)
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("error %v, want %q", err, want)
			}
		}
	})
}

// TestBadStepsAreNotServed has one node record checkpoints with steps of its own making.
func TestBadStepsAreNotServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.confirmed()
		first := c.policy()
		liar := c.get("n3")
		alone := *c.steps("n1")[0]
		alone.Size = 1_000_000
		alone.Signatures = nil
		for _, signer := range append(c.get("n1").logSigners(alone.Log.Name, [][]byte{alone.Log.Public}), liar.own.Load().current...) {
			signature, err := signer.SignStep(&alone)
			c.must(err)
			alone.Signatures = append(alone.Signatures, signature)
		}
		for id, step := range map[string][]byte{"garbage": []byte("garbage"), "alone": alone.Bytes(), "again": c.steps("n1")[0].Bytes()} {
			f := c.await("n1", 0)
			tree := &f.Note.Checkpoint
			entry := catalog.ChainCheckpoint{TreeSize: int64(tree.Size), RootHash: tree.Root.String(), Cosigners: cosigners(f.Voters), Note: string(f.Bytes)}
			size := liar.Size()
			c.must(liar.write(catalog.KindChainCheckpoint, id, stepSubject, checkpointPayload{entry, string(step)}))
			if liar.Size() != size+1 {
				t.Fatalf("%s was not recorded", id)
			}
		}
		c.rotate()
		c.confirmed()
		if len(c.steps("n2")) != 2 || !c.leads(first) {
			t.Errorf("the first file doesn't follow %d steps", len(c.steps("n2")))
		}
	})
}
