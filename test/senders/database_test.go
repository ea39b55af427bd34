package senders

import (
	"flag"
	"fmt"
	"strings"
	"sync"
	"time"
)

// These cases are about the application's database.

var failovers = flag.Int("failovers", 2, "how often the database fails over in each trial")

func securityHidesRows(tr *trial) {
	tr.open()
	app := tr.start()
	app.add(span(1, 1))
	tr.awaitExactly(span(1, 1))
	tr.Await(func() error { return tr.database.isEmpty(tr.sender.table) })
	app.stop()

	role := tr.database.name
	table := tr.sender.table
	tr.database.exec(fmt.Sprintf(`CREATE ROLE %[1]s LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO %[1]s;
		ALTER TABLE %[2]s ENABLE ROW LEVEL SECURITY; CREATE POLICY tenant ON %[2]s USING (strpos(event, 'order.place') > 0)`, role, table))
	tr.settings.drained = tr.database.url(role, tr.database.address)
	app = tr.start()
	app.addOf("order.cancel", span(2, 2))
	app.add(span(3, 3))
	tr.awaitReport(`row-level security.*CREATE POLICY`)
	tr.awaitExactly([]int{1, 3})

	tr.database.exec(fmt.Sprintf("CREATE POLICY drain ON %s TO %s USING (true)", table, role))
	tr.awaitExactly(span(1, 3))
}

func addHasNoTransaction(tr *trial) {
	tr.open()
	app := tr.start()
	err := app.ask(request{Numbers: span(1, 1), Bare: true})
	if err == nil || !strings.Contains(err.Error(), "transaction") {
		tr.t.Fatalf("add without a transaction returns %v, want a refusal that says so", err)
	}
	app.add(span(2, 2))
	tr.awaitExactly(span(2, 2))
}

func databaseGoesSilent(tr *trial) {
	tr.open()
	endpoint := startProxy(tr.t, tr.database.address)
	tr.settings.drained = tr.database.url(owner, endpoint.address)
	app := tr.start()
	app.add(span(1, 3))
	tr.awaitExactly(span(1, 3))

	endpoint.silence()
	app.add(span(4, 6))
	tr.awaitReport(`database.*answer`)
	tr.awaitExactly(span(1, 6))
}

func databaseFailsOver(tr *trial) {
	server := startPostgres(tr.t)
	tr.use(server.newDatabase(tr.t))
	failOver(tr, server)
}

func databaseFailsOverBehindPooler(tr *trial) {
	server := startPostgres(tr.t)
	pooled := server.newDatabase(tr.t)
	pooled.address = server.startPooler()
	tr.use(pooled)
	failOver(tr, server)
}

// failOver replaces the database while the sender waits for the ledger's answer about rows that the replica lacks. The replica
// gives their numbers to new rows. In every second round, that answer is a refusal, which mustn't affect the new rows either.
func failOver(tr *trial, server *postgres) {
	const size = 100
	tr.open()
	gate := startProxy(tr.t, tr.place.API)
	tr.settings.addresses = []string{gate.address}
	app := tr.start()
	load := startLoad(app)
	var committed []int
	for round := range *failovers {
		first := 1 + 2*size*round
		lostKind := []string{"order.cancel", otherKind}[round%2]
		fresh := span(first+size, first+2*size-1)

		load.setLagging(true)
		server.copy()
		gate.holdAt(lostKind)
		tr.Await(func() error { return app.ask(request{Numbers: span(first, first+size-1), Kind: lostKind}) })
		tr.Await(gate.holds)
		server.failOver()
		load.setLagging(false)
		tr.Await(func() error { return app.ask(request{Numbers: fresh}) }) // its connections to the old primary fail first
		gate.release()

		committed = append(committed, fresh...)
		tr.Await(func() error {
			refused, err := tr.database.count(tr.sender.table + " WHERE " + tr.sender.refusal + " IS NOT NULL")
			if refused > 0 {
				tr.t.Fatalf("%d new rows have the refusals of lost ones", refused)
			}
			if err != nil {
				return err
			}
			return tr.lacks(committed)
		})
	}
	committed = append(committed, load.stop()...)
	tr.Await(func() error { return tr.lacks(committed) })
	tr.Await(func() error { return tr.database.isEmpty(tr.sender.table) })
	tr.checkCopies()
}

// checkCopies checks that each kept event has the sequence of its own entry. Otherwise, a restore could lose it unnoticed.
func (tr *trial) checkCopies() {
	found := tr.recorded()
	query := fmt.Sprintf("SELECT (%s->>'n')::int, sequence FROM %s_kept", tr.sender.payload, tr.sender.table)
	rows, err := tr.database.db.QueryContext(tr.t.Context(), query)
	tr.Must(err)
	defer rows.Close()
	copies := 0
	for ; rows.Next(); copies++ {
		var n int
		var sequence uint64
		tr.Must(rows.Scan(&n, &sequence))
		if sequence != found[n] {
			tr.t.Errorf("the copy of event %d has the sequence %d, want %d", n, sequence, found[n])
		}
	}
	tr.Must(rows.Err())
	if copies == 0 {
		tr.t.Error("no event is kept")
	}
}

// load adds single events in the background.
type load struct {
	done  chan struct{}
	ended sync.WaitGroup

	mu      sync.Mutex // is held while an event is added
	lagging bool       // the replica may not get new events
	safe    []int
}

func startLoad(app *process) *load {
	l := &load{done: make(chan struct{})}
	l.ended.Go(func() {
		tick := time.NewTicker(50 * time.Millisecond)
		defer tick.Stop()
		for n := 1_000_000; ; n++ {
			select {
			case <-tick.C:
				l.add(app, n)
			case <-l.done:
				return
			case <-app.t.Context().Done():
				return
			}
		}
	})
	return l
}

func (l *load) add(app *process, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := app.ask(request{Numbers: []int{n}}); err == nil && !l.lagging {
		l.safe = append(l.safe, n)
	}
}

func (l *load) setLagging(lagging bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lagging = lagging
}

// stop returns the events that no failover can have lost.
func (l *load) stop() []int {
	close(l.done)
	l.ended.Wait()
	return l.safe
}
