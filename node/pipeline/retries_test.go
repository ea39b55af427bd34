package pipeline_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/pipeline"
)

const (
	// archivedEntries is the number of entries in an archive.
	archivedEntries = 1024
	// hang is how long a read of them takes to fail while the archive is down.
	hang = 10 * time.Second
)

// archive is a leader and a follower over a chain whose first entries are slow to read, or fail.
type archive struct {
	*group
	leader, follower *pipeline.Pipeline
	down             atomic.Bool
	// began is the time of the first read that hangs. Later ones share its request, as in the ledger.
	began atomic.Pointer[time.Time]
	// events is the number of events in the chain.
	events int
}

func newArchive(t *testing.T) *archive {
	a, m := &archive{group: newGroup(t, gates.Development), events: archivedEntries + 10}, new(mesh)
	var stopLeader, stopFollower func()
	a.leader, stopLeader = startWith(a.group, m, "n1", func(c *pipeline.Config) {
		c.RecordContext = func(ctx context.Context, seq uint64) (chain.Record, error) {
			if seq >= archivedEntries || !a.down.Load() {
				return a.store.Record(seq)
			}
			a.began.CompareAndSwap(nil, new(time.Now()))
			if !wait.For(ctx, hang-time.Since(*a.began.Load())) {
				return chain.Record{}, ctx.Err()
			}
			return chain.Record{}, errors.New("the bucket is down")
		}
	})
	a.follower, stopFollower = start(a.group, m, "n2", pipeline.Limits{})
	t.Cleanup(stopLeader)
	t.Cleanup(stopFollower)
	a.leader.SetRole(pipeline.Role{Leading: true, Term: 1})
	a.follower.SetRole(pipeline.Role{Leader: "n1", Term: 1})
	events := make([]chain.Event, a.events)
	for i := range events {
		events[i] = event(i)
	}
	if _, err := submit(t.Context(), a.leader, events...); err != nil {
		t.Fatal(err)
	}
	a.down.Store(true)
	return a
}

// goesOn checks that new events, and retries of recent ones, are answered within a limit.
func (a *archive) goesOn(t *testing.T, p *pipeline.Pipeline, limit time.Duration) {
	t.Helper()
	began := time.Now()
	for range 20 {
		acks, err := submit(t.Context(), p, event(a.events), event(a.events-1))
		if err != nil || acks[0].Err != nil || !acks[1].Duplicate {
			t.Fatalf("%+v, %v", acks, err)
		}
		a.events++
	}
	if took := time.Since(began); took > limit {
		t.Errorf("other events waited for %v", took)
	}
}

// TestOnlyTheRetryWaits retries archived events, more often than there are slots, while the archive hangs.
func TestOnlyTheRetryWaits(t *testing.T) {
	for at, limit := range map[string]time.Duration{"leader": 0, "follower": 500 * time.Millisecond} {
		t.Run(at, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newArchive(t)
				p := map[string]*pipeline.Pipeline{"leader": a.leader, "follower": a.follower}[at]
				began, failed := time.Now(), make(chan error)
				for i := range 30 {
					go func() {
						acks, _ := submit(t.Context(), p, event(i))
						failed <- acks[0].Err
					}()
					synctest.Wait()
				}
				a.goesOn(t, p, limit)
				for range 30 {
					if e := api.AsError(<-failed); e == nil || !e.Code.Retryable() || !strings.Contains(e.Message, "can't be compared with it now") {
						t.Errorf("the retry got %v", e)
					}
				}
				if took := time.Since(began); took > time.Second {
					t.Errorf("the retries took %v, which would hold up their clients' streams", took)
				}
				a.down.Store(false)
				<-time.After(hang)
				if acks, err := submit(t.Context(), p, event(0)); err != nil || !acks[0].Duplicate {
					t.Errorf("once the archive is back: %+v, %v", acks, err)
				}
				a.checkOrder(a.events)
			})
		})
	}
}

// TestOnlyTheRedactionWaits redacts an archived entry while the archive hangs, and once it is back.
func TestOnlyTheRedactionWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newArchive(t)
		redact := func() error {
			pending, err := a.leader.SubmitActs(context.Background(), []fsm.Proposal{pipeline.Proposed(local, &chain.Event{
				Workspace: pipeline.SystemWorkspace, Source: "exonode:redaction", ID: "redact/5", Kind: catalog.KindChainRedact, Subject: "5",
				Payload: []byte(`{"target_seq":5,"payload_hash":"` + strings.Repeat("0", 64) + `","reason":"r","method":"delete"}`),
			})})
			if err != nil {
				return err
			}
			acks, _ := pending.Wait(context.Background())
			return acks[0].Err
		}
		failed := make(chan error)
		go func() { failed <- redact() }()
		synctest.Wait()
		a.goesOn(t, a.leader, 0)
		if err := <-failed; !code(err).Retryable() {
			t.Errorf("while the archive is down: %v", err)
		}
		a.down.Store(false)
		err := redact()
		if record, _ := a.store.Record(5); err != nil || record.Envelope != nil {
			t.Errorf("once it is back: %v, envelope %x", err, record.Envelope)
		}
		a.verify()
	})
}

// TestStopAnswersRetries checks that a node stops without waiting for the archive.
func TestStopAnswersRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGroup(t, gates.Development)
		p, stop := startWith(g, new(mesh), "n1", func(c *pipeline.Config) {
			c.Record = func(uint64) (chain.Record, error) {
				<-t.Context().Done()
				return chain.Record{}, t.Context().Err()
			}
		})
		p.SetRole(pipeline.Role{Leading: true, Term: 1})
		pending, err := p.Submit(t.Context(), local, []chain.Event{event(0), event(0)})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		stop()
		if acks, err := pending.Wait(t.Context()); err != nil || acks[0].Err != nil || code(acks[1].Err) != api.UnknownOutcome {
			t.Errorf("%+v, %v", acks, err)
		}
	})
}
