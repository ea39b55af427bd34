package sqlbox

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"time"

	"github.com/oklog/ulid/v2"
)

// This file tells the operator about events that aren't delivered.

// Backlog describes the events in an outbox. Raise an alarm if any is refused, or if the oldest one is old.
type Backlog struct {
	// Waiting is the number of all events.
	Waiting int
	// Refused is how many of them the cluster has refused. It leaves out the lost events that a Sender retries by itself.
	Refused int
	// Oldest is the age of the oldest event, or 0.
	Oldest time.Duration
}

// Backlog counts the events in the outbox. If some may be hidden, it counts the others, and also returns an error that
// wraps [ErrHidden]. It needs no Client, and may be called while the Sender runs.
func (s *Sender) Backlog(ctx context.Context) (Backlog, error) {
	d := s.plainDatabase()
	found, err := inspect(ctx, d, s.AllowHidden)
	if err != nil {
		return Backlog{}, fmt.Errorf("inspect the database: %w", err)
	}
	backlog, err := countEvents(ctx, d)
	if err != nil {
		return Backlog{}, err
	}
	return backlog, found.hidden
}

func countEvents(ctx context.Context, d database) (Backlog, error) {
	type counts struct {
		Backlog
		first sql.NullString
	}
	const text = `SELECT count(*), count(*) FILTER (WHERE refused NOT LIKE '` + waitingPrefix + `%'),
		min(id) FILTER (WHERE length(id) = 26) FROM exonode_outbox`
	rows, err := queryAll(ctx, d, func(c *counts) []any { return []any{&c.Waiting, &c.Refused, &c.first} }, text)
	if err != nil {
		return Backlog{}, fmt.Errorf("count the events in exonode_outbox: %w", err)
	}
	found := rows[0]
	if id, err := ulid.ParseStrict(found.first.String); err == nil {
		found.Oldest = max(time.Since(id.Timestamp()), 0)
	}
	return found.Backlog, nil
}

// remind logs what the operator must deal with. It repeats that, since a single line is easily missed.
func (s *Sender) remind(ctx context.Context) error {
	if time.Now().Before(s.nextReminder) {
		return nil
	}
	s.nextReminder = time.Now().Add(upkeep)
	if s.inspected.hidden != nil {
		slog.WarnContext(ctx, "some events in the database may never be delivered", "error", s.inspected.hidden)
	}
	backlog, err := countEvents(ctx, s.database())
	if backlog.Refused > 0 {
		slog.WarnContext(ctx, "exonode_outbox has refused events; its column refused says why; "+
			"to offer them again, call sqlbox.RetryRefused", "refused", backlog.Refused)
	}
	return err
}
