package sqlbox

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/resend"
)

const (
	// batch is the number of rows that are read and delivered at a time.
	batch = 500
	// interval is how often an empty table is read.
	interval = 500 * time.Millisecond
	// patience is how long Run waits after an error.
	patience = 2 * time.Second
)

// Client submits events. *client.Client implements it. Delivered events are kept only if it also has
// that type's methods Continues and On, and passes its context on.
type Client interface {
	AppendBatch(ctx context.Context, events []chain.Event) []client.Result
}

// Run is [Sender.Run] with the default options.
func Run(ctx context.Context, db *sql.DB, c Client) {
	(&Sender{DB: db, Client: c}).Run(ctx)
}

// Deliver is [Sender.Deliver] with the default options. Calls with the same db share their
// schedule for checking the database and the kept events. They may be concurrent.
func Deliver(ctx context.Context, db *sql.DB, c Client) (int, error) {
	s := Sender{DB: db, Client: c}
	s.recall()
	n, err := s.Deliver(ctx)
	s.remember()
	return n, err
}

// Sender delivers a database's events. It keeps the last ones in a second table. When the ledger begins
// a new epoch, it sends those that the ledger lacks, before newer ones. If one of them can't be recorded as
// it is, it returns to the outbox as a refused event. If the ledger may take it later, as after a lost kind is
// registered again, the Sender retries it by itself. If the ledger erases an event, the Sender deletes the payload
// and names of its copy.
//
// A Sender is not safe for concurrent use, but any number of them can share a database.
type Sender struct {
	DB     *sql.DB
	Client Client
	// Keep is how long a delivered event is kept. It stays longer during an outage. The default is
	// 15 minutes. A negative value keeps none, and deletes those that are kept.
	Keep time.Duration
	// KeepBytes limits the size of the kept events. The default is 1 GiB.
	KeepBytes int64
	// Restored, if not nil, is called once the Sender has caught up with a new epoch.
	Restored func(client.Restored)
	// Timeout is how long the database may take for a statement or a transaction. After that, the Sender reports an
	// error, and gives the same statement twice as long next time. The default is 30 seconds.
	Timeout time.Duration
	// AllowHidden accepts that row-level security or another schema may hide events, because other Senders deliver those.
	// By default, the Sender reports [ErrHidden].
	AllowHidden bool

	state
	restored     client.Restored // since the last report
	nextReminder time.Time
}

// state is what a Sender remembers between two deliveries.
type state struct {
	keeping
	inspected      inspection
	nextInspection time.Time
	slow           *sync.Map // see database
}

// plainDatabase returns the database with a fixed time limit. It reads only the Sender's options.
func (s *Sender) plainDatabase() database {
	return database{pool: s.DB, timeout: cmp.Or(s.Timeout, defaultTimeout)}
}

// database returns the database as the Sender has come to know it.
func (s *Sender) database() database {
	if s.slow == nil {
		s.slow = new(sync.Map)
	}
	d := s.plainDatabase()
	d.postgres = s.inspected.postgres
	d.slow = s.slow
	return d
}

// keeping is what a Sender knows about the kept events.
type keeping struct {
	keeps bool // the second table can be used
	// guard is the history with which the Sender has caught up. It is nil while nothing is kept.
	guard                                      *api.History
	nextLook, nextCheck, nextTrim, nextRelease time.Time

	erased resend.Cursor
	// oldest is the first kept entry of the history oldestOf. It is read again from nextOldest on.
	oldest     uint64
	oldestOf   api.History
	nextOldest time.Time
}

// Run delivers events until ctx ends. After an error, such as a locked or silent database, it logs the error with
// slog.Default, and tries again. It also logs every minute if events are refused, or may be hidden.
//
// Any number of processes can run it. They may deliver the same rows, which the cluster recognises by
// the events' IDs.
func (s *Sender) Run(ctx context.Context) {
	for {
		n, err := s.deliver(ctx)
		if err == nil {
			err = s.remind(ctx)
		}
		wait := time.Duration(0)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			slog.WarnContext(ctx, "failed to deliver events from the database; will retry", "error", err)
			wait = patience
		case n < batch:
			wait = interval
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

// Deliver delivers the oldest events once, and returns how many left the table, were refused or were
// sent again. It remembers no position: transactions commit in any order, so a new row may be older
// than a delivered one.
//
// If events may be hidden, it delivers the visible ones, and also returns an error that wraps [ErrHidden].
func (s *Sender) Deliver(ctx context.Context) (int, error) {
	n, err := s.deliver(ctx)
	return n, cmp.Or(err, s.inspected.hidden)
}

func (s *Sender) deliver(ctx context.Context) (n int, err error) {
	if s.KeepBytes < 0 || s.Timeout < 0 {
		return 0, errors.New("sqlbox: KeepBytes and Timeout must not be negative")
	}
	defer func() {
		if err != nil {
			s.keeps = false                // the table may be gone
			s.nextInspection = time.Time{} // the database may have failed over
		}
	}()
	if err := s.inspectIfDue(ctx); err != nil {
		return 0, err
	}
	if err := s.prepare(ctx); err != nil {
		return 0, err
	}
	if s.keeps && !time.Now().Before(s.nextCheck) {
		if n, err = s.check(ctx, nil); err != nil {
			return n, err
		}
		s.nextCheck = time.Now().Add(resend.CheckEvery)
	}
	if err := s.releaseWaiting(ctx); err != nil {
		return n, fmt.Errorf("read exonode_outbox, which sqlbox.Schema creates: %w", err)
	}
	delivered, err := s.deliverOldest(ctx)
	n += delivered
	changed, ok := errors.AsType[*resend.Changed](err)
	if !ok {
		return n, err
	}
	resent, err := s.check(ctx, changed)
	n += resent
	if err != nil {
		return n, err
	}
	delivered, err = s.deliverOldest(ctx)
	return n + delivered, err
}

// deliverOldest delivers the oldest rows of the outbox.
func (s *Sender) deliverOldest(ctx context.Context) (int, error) {
	rows, err := query(ctx, s.database(), "SELECT id, event FROM exonode_outbox WHERE refused IS NULL ORDER BY id LIMIT $1", batch)
	if err != nil {
		return 0, fmt.Errorf("read exonode_outbox, which sqlbox.Schema creates: %w", err)
	}
	if len(rows) == 0 {
		return 0, nil
	}
	guarded := ctx
	if s.keeps && s.guard != nil {
		guarded = resend.Guard(ctx, *s.guard)
	}
	done, failed := s.send(guarded, parse(rows, nil))
	err = s.settle(ctx, done)
	if errors.Is(err, errCannotKeep) {
		s.pauseKeeping(ctx, err)
		err = s.settle(ctx, done)
	}
	if err != nil {
		return 0, err
	}
	if failed != nil || !s.keeps {
		return len(done), failed
	}
	answered := done[len(done)-1].History
	if s.guard == nil && answered != (api.History{}) {
		s.guard = &answered
	}
	return len(done), s.trim(ctx, answered)
}

type row struct{ id, text string }

// parcel is a row's event, and what became of it.
type parcel struct {
	row
	event chain.Event
	// With lostCause, only a probe is sent.
	lostCause *api.Error
	client.Result
}

// asSent returns the parcel's row with its current event.
func (p *parcel) asSent() (row, error) { return encode(p.id, &p.event) }

// parse decodes rows. If shared is set, the ledger has lost the entries from there on.
func parse(rows []row, shared *uint64) []parcel {
	parcels := make([]parcel, len(rows))
	for i, r := range rows {
		p := parcel{row: r}
		var err error
		if p.event, err = api.EventFromJSON([]byte(r.text)); err != nil { // somebody else wrote the row
			p.Err = fmt.Errorf("not an event: %w", err)
		} else if shared != nil && resend.LosesCause(&p.event, *shared) {
			p.lostCause = resend.LostCause(*shared)
		}
		parcels[i] = p
	}
	return parcels
}

// send submits parcels. It returns those that were recorded or refused, and the first failure of the others.
func (s *Sender) send(ctx context.Context, parcels []parcel) (done []parcel, failed error) {
	events := make([]chain.Event, 0, len(parcels))
	sent := make([]parcel, 0, len(parcels))
	for _, p := range parcels {
		switch {
		case p.Err != nil:
			done = append(done, p)
			continue
		case p.lostCause != nil:
			events = append(events, resend.Probe(p.event))
		default:
			events = append(events, p.event)
		}
		sent = append(sent, p)
	}
	for i, result := range s.Client.AppendBatch(ctx, events) {
		p := sent[i]
		p.Result = result
		if p.event.IsResent() && p.lostCause == nil && !p.waits() {
			s.probeSigned(ctx, &p)
		}
		if p.Err != nil && !refused(p.Err) {
			failed = cmp.Or(failed, p.Err)
			continue
		}
		if p.lostCause != nil && !resend.Recorded(p.Err) {
			p.Err = p.lostCause
		}
		done = append(done, p)
	}
	return done, failed
}

// refused reports whether an error is a refusal of the event. Otherwise, the event's outcome is unknown.
func refused(err error) bool {
	if errors.As(err, new(*client.IncompleteError)) { // first, since it may wrap a node's last error
		return false
	}
	return errors.As(err, new(*api.Error)) || errors.As(err, new(*chain.FieldError))
}

// settle moves the rows of delivered events out of the outbox, and marks those of refused ones. After a crash
// before the commit, the events are delivered again, and the cluster recognises them.
//
// The database may have failed over since the rows were read. An ID then means the same event, or no row.
func (s *Sender) settle(ctx context.Context, done []parcel) error {
	statements := make([]statement, 0, 2*len(done))
	for _, p := range done {
		if p.isRecorded() {
			p.noteRecorded()
		}
		if p.Err != nil {
			if !p.waits() {
				slog.WarnContext(ctx, "an event from the database was refused; its row stays in exonode_outbox", "row", p.id, "error", p.Err.Error())
			}
			statements = append(statements, statement{"UPDATE exonode_outbox SET refused = $1 WHERE id = $2", []any{p.refusal(ctx), p.id}})
			continue
		}
		statements = append(statements, statement{"DELETE FROM exonode_outbox WHERE id = $1", []any{p.id}})
		if !s.keeps || p.History == (api.History{}) {
			continue
		}
		r, err := p.asAcknowledged()
		if err != nil {
			return err
		}
		statements = append(statements, keep(r, p.History, p.Ack.Sequence))
	}
	if err := s.database().transact(ctx, statements); err != nil {
		return fmt.Errorf("update exonode_outbox after a delivery: %w", err)
	}
	return nil
}

// isRecorded reports whether a refusal shows that the event was delivered before. If a replica that lagged brings a
// delivered row back, the ledger may have erased its event meanwhile.
func (p *parcel) isRecorded() bool {
	return api.ReasonOf(p.Err) == api.EventErased || p.event.IsResent() && resend.Recorded(p.Err)
}

// noteRecorded turns the refusal of an event into a delivery, since the ledger has its ID. If the ledger has erased
// the event, only its stripped form is kept. Otherwise nothing is, since its entry is another event.
func (p *parcel) noteRecorded() {
	sequence, erased := resend.ErasedAt(p.Err)
	p.Err = nil
	if !erased {
		p.History = api.History{}
		return
	}
	p.event.Strip()
	p.Ack = client.Ack{Key: p.event.Key(), Sequence: sequence}
}

// asAcknowledged returns the row to keep. Another process may have other defaults, and would give the event another key.
func (p *parcel) asAcknowledged() (row, error) {
	p.event.Workspace = p.Ack.Key.Workspace
	p.event.Source = p.Ack.Key.Source
	p.event.ID = p.Ack.Key.ID
	return p.asSent()
}
