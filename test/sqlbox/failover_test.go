package sqlbox_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/bridge/sqlbox"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/clienttest"
	"github.com/exonode/exonode/client/resend"
	"github.com/exonode/exonode/test/kit/level"
)

const orderKind = "order.place"

// pausing holds up its Sender between reading rows and delivering them, as a slow ledger would.
type pausing struct {
	*client.Client
	wanted     atomic.Pointer[string] // the start of an event's ID
	resume     chan struct{}
	duplicates atomic.Int64
}

func (p *pausing) AppendBatch(ctx context.Context, events []chain.Event) []client.Result {
	wanted := p.wanted.Load()
	if wanted != nil && slices.ContainsFunc(events, func(e chain.Event) bool { return strings.HasPrefix(e.ID, *wanted) }) {
		p.wanted.Store(nil)
		select {
		case <-p.resume:
		case <-ctx.Done():
		}
	}
	results := p.Client.AppendBatch(ctx, events)
	for _, r := range results {
		if r.Ack.Duplicate {
			p.duplicates.Add(1)
		}
	}
	return results
}

// place commits orders with their events.
func place(ctx context.Context, db *sql.DB, prefix string, orders int) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	for range orders {
		id := prefix + rand.Text()
		if _, err := tx.ExecContext(ctx, "INSERT INTO orders VALUES ($1)", id); err != nil {
			return err
		}
		if _, err := sqlbox.Add(ctx, tx, chain.Event{ID: id, Kind: orderKind}); err != nil {
			return err
		}
	}
	return tx.Commit()
}

// TestFailovers replaces PostgreSQL by a replica that lagged, while writers continue. FAILOVERS says how often.
func TestFailovers(t *testing.T) {
	level.Nightly(t, "bridges")
	failovers, err := strconv.Atoi(cmp.Or(os.Getenv("FAILOVERS"), "2"))
	must(t, err)
	t.Run("directly", func(t *testing.T) {
		s := startServer(t)
		checkFailovers(t, s, s.source(""), failovers)
	})
	t.Run("PgBouncer", func(t *testing.T) {
		s := startServer(t)
		checkFailovers(t, s, s.pooled("exec"), failovers)
	})
}

func checkFailovers(t *testing.T, s *postgresServer, address source, failovers int) {
	db := prepared(t, address)
	execute(t, db, "CREATE TABLE orders (id TEXT)")
	node := clienttest.Start(t)
	p := &pausing{Client: node.Client(), resume: make(chan struct{})}
	run(t, &sqlbox.Sender{DB: db, Client: p})
	stopWriters := startWriters(t, db)

	commit := func(prefix string) {
		await(t, "a commit", func() bool { return place(t.Context(), db, prefix, 100) == nil })
	}
	commitAndPause := func(prefix string) {
		p.wanted.Store(&prefix)
		commit(prefix)
		await(t, "the sender to read "+prefix, func() bool { return p.wanted.Load() == nil })
	}
	for n := range failovers {
		commitAndPause("returning-" + strconv.Itoa(n)) // the replica will bring these rows back
		s.copy()
		p.resume <- struct{}{}
		commitAndPause("lost-" + strconv.Itoa(n)) // the sender will delete these rows on a server that never had them
		s.crash("primary")
		s.promote()
		commit("new-")
		p.resume <- struct{}{}
	}
	stopWriters()
	await(t, "an empty outbox", func() bool { return count(t, db, "exonode_outbox") == 0 })

	entries := node.Entries(orderKind)
	recorded := make(map[string]bool)
	for _, e := range entries {
		recorded[e.Header.ID] = true
	}
	committed := orders(t, db)
	lost := slices.DeleteFunc(slices.Clone(committed), func(id string) bool { return recorded[id] })
	doubles := len(entries) - len(recorded)
	uncopied := len(committed) - count(t, db, "exonode_outbox_kept WHERE event::json->>'id' IN (SELECT id FROM orders)")
	t.Logf("%d failovers: %d events committed on the last primary, %d recorded, %d offered again; %d lost, %d recorded twice, %d not kept",
		failovers, len(committed), len(entries), p.duplicates.Load(), len(lost), doubles, uncopied)
	if len(lost) > 0 || doubles > 0 || uncopied > 0 {
		t.Error("every committed event must be recorded once, and be kept")
	}
	if len(entries) == len(committed) || p.duplicates.Load() < int64(100*failovers) {
		t.Error("the replicas didn't lag")
	}
}

// startWriters places orders until the returned function is called.
func startWriters(t *testing.T, db *sql.DB) (stop func()) {
	var stopped atomic.Bool
	var writers sync.WaitGroup
	for range 3 {
		writers.Go(func() {
			for pace := time.Tick(10 * time.Millisecond); !stopped.Load(); <-pace {
				var waiting int // on a busy machine, the writers must not outrun the sender
				if err := db.QueryRow("SELECT count(*) FROM exonode_outbox").Scan(&waiting); err == nil && waiting < 2000 {
					_ = place(t.Context(), db, "load-", 1) // the table orders shows what was committed
				}
			}
		})
	}
	stop = func() {
		stopped.Store(true)
		writers.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func orders(t *testing.T, db *sql.DB) []string {
	var all string
	must(t, db.QueryRow("SELECT string_agg(id, ' ') FROM orders").Scan(&all))
	return strings.Fields(all)
}

// TestOlderRowsAreNotSkipped has a writer whose clock is behind, as on another site.
func TestOlderRowsAreNotSkipped(t *testing.T) {
	db := prepared(t, sqlite(t))
	l := newLedger()
	sender := sqlbox.Sender{DB: db, Client: l}
	for i, id := range []string{"7ZZZZZZZZZ0000000000000000", "00000000000000000000000000"} {
		add(t, db, i, true, event(""))
		execute(t, db, "UPDATE exonode_outbox SET id = '"+id+"'")
		_, err := sender.Deliver(t.Context())
		must(t, err)
	}
	if len(l.ids) != 2 {
		t.Errorf("%d events were delivered, want 2", len(l.ids))
	}
}

// erasing has erased its first entry.
type erasing struct{ *ledger }

func (e erasing) Erased(_ context.Context, from, since uint64) (resend.Erased, error) {
	const redaction = 1
	answer := resend.Erased{History: e.history, Until: redaction + 1, Size: redaction + 1}
	if from == 0 && since <= redaction {
		answer.Entries = []uint64{0}
	}
	return answer, nil
}

// TestReplicaBringsErasedEventsBack has one such event in each table.
func TestReplicaBringsErasedEventsBack(t *testing.T) {
	s := startServer(t)
	db := prepared(t, s.source(""))
	l := newLedger()
	add(t, db, 1, true, event("kept"))
	drain(t, db, l)
	add(t, db, 2, true, event("waiting"))
	s.copy()
	const unstripped = `exonode_outbox_kept WHERE event LIKE '%"kept"%' AND event LIKE '%"data"%'`
	if count(t, db, unstripped) != 1 {
		t.Fatal("no copy has the payload")
	}

	sender := sqlbox.Sender{DB: db, Client: erasing{l}}
	_, err := sender.Deliver(t.Context())
	must(t, err)
	if count(t, db, unstripped) != 0 {
		t.Fatal("the copy wasn't stripped")
	}
	l.erased = "waiting"
	s.crash("primary")
	if _, err := sender.Deliver(t.Context()); err == nil {
		t.Error("no error without a database")
	}
	s.promote()
	await(t, "the payloads to go", func() bool {
		_, err := sender.Deliver(t.Context())
		return err == nil && count(t, db, unstripped) == 0 && count(t, db, "exonode_outbox") == 0
	})
}
