package stories

import (
	"crypto/ed25519"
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
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/test/sim"
)

// sender is a durable queue in front of a single node.
type sender struct {
	*client.Durable
	t    *sim.T
	node *sim.Node
	dir  string
	// token is the queue's. It may only submit, unless a story changes it.
	token token

	mu      sync.Mutex
	reports []client.Restored
	refused []string // ID and code
}

func withSender(t *testing.T, story func(t *sim.T, s *sender)) {
	t.Parallel()
	sim.Test(t, func(t *sim.T) {
		s := &sender{t: t, node: startWithPeople(t, 1)[0], dir: t.TempDir(), token: shop}
		s.open(client.DurableOptions{})
		story(t, s)
	})
}

func (s *sender) open(opt client.DurableOptions) {
	opt.Restored = func(r client.Restored) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.reports = append(s.reports, r)
	}
	opt.Refused = func(l client.DeadLetter) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.refused = append(s.refused, l.Event.ID+" "+string(l.Err.Code))
	}
	queue, err := as(s.t, s.token, s.node).Durable(s.dir, opt)
	s.t.Must(err)
	s.t.Cleanup(func() { s.t.Must(queue.Close()) })
	s.Durable = queue
}

func step(id string, causes ...uint64) chain.Event {
	return chain.Event{Source: "story", ID: id, Kind: "app.step", Payload: []byte(`{"secret":"` + id + `"}`), Causes: causes}
}

func (s *sender) deliver(events ...chain.Event) {
	s.t.Helper()
	_, err := s.Enqueue(events...)
	s.t.Must(err)
	s.t.Must(s.Flush(s.t.Context()))
}

// snapshot returns a copy of the node's disk.
func (s *sender) snapshot() sim.Disk {
	s.node.Stop()
	disk := s.node.CopyDisk()
	s.t.Start(s.node)
	s.t.Await(s.node.Ready)
	return disk
}

// recoverFrom begins an epoch from a snapshot. The node must be down.
func (s *sender) recoverFrom(disk sim.Disk, epoch uint64) {
	s.node.SetDisk(disk)
	_, err := node.Recover(node.RecoverConfig{DataDir: s.node.Config.DataDir, Recovery: datadir.Recovery{Epoch: epoch}})
	s.t.Must(err)
	s.t.Start(s.node)
	s.t.Await(s.node.Ready)
}

func (s *sender) sequenceOf(id string) uint64 {
	s.t.Helper()
	found, err := as(s.t, olga, s.node).Lookup(s.t.Context(), chain.Key{Source: "story", ID: id})
	s.t.Must(err)
	return found.Entry.Sequence
}

func (s *sender) idsOf(kind string) (ids []string) {
	s.t.Helper()
	for e, err := range as(s.t, olga, s.node).List(s.t.Context(), client.ListQuery{Filter: chain.Filter{Kind: kind}}) {
		s.t.Must(err)
		ids = append(ids, e.Header.ID)
	}
	return ids
}

func pass(t *sim.T, d time.Duration) { t.Within(d, func() bool { return false }) }

// expect lets the sender notice a new epoch, and then checks the ledger's events and the sender's reports.
func (s *sender) expect(ids string, restored, setAside int, refused ...string) {
	s.t.Helper()
	pass(s.t, 20*time.Second)
	if got := strings.Join(s.idsOf("app.step"), " "); got != ids {
		s.t.Errorf("the ledger has %q, want %q", got, ids)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	var total client.Restored
	for _, r := range s.reports {
		total.Events += r.Events
		total.SetAside += r.SetAside
	}
	if total.Events != restored || total.SetAside != setAside || !slices.Equal(s.refused, refused) {
		s.t.Errorf("reports %+v and refusals %q, want %d restored, %d set aside and %q", s.reports, s.refused, restored, setAside, refused)
	}
}

func (s *sender) expectSkips(want int) {
	s.t.Helper()
	if got := len(s.idsOf(catalog.KindOutboxSkip)); got != want {
		s.t.Errorf("%d outbox.skip entries, want %d", got, want)
	}
}

func (s *sender) keptFiles() []string {
	files, err := filepath.Glob(filepath.Join(s.dir, "kept", "*"))
	s.t.Must(err)
	return files
}

func TestIdleQueueRestoresAfterALongOutage(t *testing.T) {
	withSender(t, func(t *sim.T, s *sender) {
		s.deliver(step("a"))
		disk := s.snapshot()
		s.deliver(step("b"), step("c"))
		s.node.Crash()
		pass(t, 40*time.Minute)
		s.recoverFrom(disk, 0)
		s.expect("a b c", 2, 0)
		s.expectSkips(0)

		// A second loss goes back to before the first new epoch.
		s.deliver(step("d"))
		s.node.Crash()
		pass(t, 20*time.Minute)
		s.recoverFrom(disk, 0)
		s.expect("a b c d", 5, 0)
	})
}

func TestLostEventsPrecedeNewerOnes(t *testing.T) {
	for _, restart := range []bool{false, true} {
		t.Run(map[bool]string{false: "running", true: "restarted"}[restart], func(t *testing.T) {
			withSender(t, func(t *sim.T, s *sender) {
				disk := s.snapshot()
				s.deliver(step("a"), step("b"))
				s.node.Crash()
				_, err := s.Enqueue(step("c"))
				t.Must(err)
				if restart {
					t.Must(s.Close())
				}
				s.recoverFrom(disk, 0)
				if restart {
					s.open(client.DurableOptions{})
				}
				s.expect("a b c", 2, 0)
			})
		})
	}
}

func TestEventsWithLostCausesAreSetAside(t *testing.T) {
	withSender(t, func(t *sim.T, s *sender) {
		s.deliver(step("a"))
		disk := s.snapshot()
		s.deliver(step("b"))
		survives := s.sequenceOf("a")
		lost := s.sequenceOf("b")
		s.deliver(step("sound", survives), step("stale", survives, lost))
		s.node.Crash()
		_, err := s.Enqueue(step("waiting", lost), step("last"))
		t.Must(err)
		s.recoverFrom(disk, 0)
		s.expect("a b sound last", 2, 1, "stale precondition", "waiting precondition")
		s.expectSkips(2)
		s.deliver(step("new", s.sequenceOf("last")))
		s.expect("a b sound last new", 2, 1, "stale precondition", "waiting precondition")
	})
}

func TestSendingAgainUndoesNoErasure(t *testing.T) {
	withSender(t, func(t *sim.T, s *sender) {
		disk := s.snapshot()
		s.deliver(step("erased"), step("there"))
		s.deliver(step("changed", s.sequenceOf("there")))
		t.Must(s.Close())
		s.node.Crash()
		s.recoverFrom(disk, 0)
		inOrder(t, as(t, shop, s.node).AppendBatch(t.Context(), []chain.Event{step("erased"), step("there"), step("changed")}))
		_, err := as(t, olga, s.node).Redact(t.Context(), "test", s.sequenceOf("erased"), s.sequenceOf("changed"))
		t.Must(err)
		s.open(client.DurableOptions{})
		s.expect("erased there changed", 0, 0)
		s.expectSkips(0)
		for _, file := range s.keptFiles() {
			text, err := os.ReadFile(file)
			t.Must(err)
			if strings.Contains(string(text), `"erased"`) || strings.Contains(string(text), `"changed"`) {
				t.Errorf("%s still has an erased event", file)
			}
		}
	})
}

func TestSignatureThatNoLongerFitsIsSetAside(t *testing.T) {
	withSender(t, func(t *sim.T, s *sender) {
		disk := s.snapshot()
		t.Must(s.Close())
		s.token = olga
		s.open(client.DurableOptions{})
		signed := step("signed")
		t.Must(as(t, olga, s.node).Sign(t.Context(), &signed, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))))
		s.deliver(signed)
		s.expect("signed", 0, 0)
		s.node.Crash()
		s.recoverFrom(disk, 9)
		s.expect("", 0, 1, "signed "+string(api.BadField))
	})
}

func TestLostRefusalIsExplainedAgain(t *testing.T) {
	withSender(t, func(t *sim.T, s *sender) {
		s.deliver(step("a"))
		disk := s.snapshot()
		other := step("a")
		other.Payload = []byte(`{}`)
		s.deliver(other)
		s.node.Crash()
		s.recoverFrom(disk, 0)
		s.expect("a", 0, 0, "a conflict")
		s.expectSkips(1)
	})
}

func TestKeptEventsExpire(t *testing.T) {
	withSender(t, func(t *sim.T, s *sender) {
		t.Must(s.Close())
		s.open(client.DurableOptions{Keep: 10 * time.Second})
		s.deliver(step("a"))
		pass(t, 9*time.Second)
		if len(s.keptFiles()) != 1 {
			t.Errorf("kept files before the period is over: %v", s.keptFiles())
		}
		pass(t, 20*time.Second)
		if files := s.keptFiles(); len(files) > 0 {
			t.Errorf("kept files after the period: %v", files)
		}
	})
}

func TestQueueThatKeepsNothingRestoresNothing(t *testing.T) {
	withSender(t, func(t *sim.T, s *sender) {
		disk := s.snapshot()
		s.deliver(step("a"))
		t.Must(s.Close())
		s.open(client.DurableOptions{Keep: -1})
		s.deliver(step("b"))
		if files := s.keptFiles(); len(files) > 0 {
			t.Errorf("kept files: %v", files)
		}
		s.node.Crash()
		s.recoverFrom(disk, 0)
		s.expect("", 0, 0)
	})
}

func TestRehearsalAndEmptyLedgerGetNothing(t *testing.T) {
	withSender(t, func(t *sim.T, s *sender) {
		disk := s.snapshot()
		s.deliver(step("a"))

		s.node.Crash()
		s.node.Config.Rehearsal = true
		s.recoverFrom(disk, 0)
		s.expect("", 0, 0)

		s.node.Crash()
		s.node.Config.Rehearsal = false
		t.Must(os.RemoveAll(s.node.Config.DataDir))
		t.Start(s.node)
		s.expect("", 0, 0)

		s.node.Crash()
		s.recoverFrom(disk, 0)
		s.expect("a", 1, 0)
	})
}

func TestSignedEventsSurviveALateRecovery(t *testing.T) {
	withSender(t, func(t *sim.T, s *sender) {
		t.Must(s.Close())
		s.token = olga
		s.open(client.DurableOptions{})
		deliverSigned := func(id string) {
			signed := step(id)
			t.Must(as(t, olga, s.node).Sign(t.Context(), &signed, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))))
			s.deliver(signed)
		}
		deliverSigned("kept")
		disk := s.snapshot()
		deliverSigned("lost")
		s.node.Crash()
		pass(t, 5*time.Minute)
		s.recoverFrom(disk, 0)
		s.expect("kept lost", 1, 0)
	})
}

func TestDamagedQueueDeliversItsOtherEvents(t *testing.T) {
	withSender(t, func(t *sim.T, s *sender) {
		s.node.Stop()
		t.Must(only(s.Enqueue(step("a"), step("b"), step("c")))) // the newest batch, which a crash could have torn too
		t.Must(s.Close())
		files, err := filepath.Glob(filepath.Join(s.dir, "*.seg"))
		t.Must(err)
		text, err := os.ReadFile(files[0])
		t.Must(err)
		t.Must(os.WriteFile(files[0], []byte(strings.Replace(string(text), `"secret":"b"`, `"secret":"x"`, 1)), 0o600))
		t.Start(s.node)
		s.open(client.DurableOptions{})
		s.expect("a c", 0, 0)
	})
}
