package sqlbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client/resend"
)

// This file has the statements for the table of delivered events. Any number of processes may repeat each of them.

// KeptSchema creates the table in which a [Sender] keeps delivered events. It holds payloads, so protect it like the outbox.
// A Sender runs it itself, unless the table would be in a publication of PostgreSQL, or be less protected than the outbox.
// The column delivered_at has Unix milliseconds.
const KeptSchema = `CREATE TABLE IF NOT EXISTS exonode_outbox_kept (
	id TEXT PRIMARY KEY,
	event TEXT NOT NULL,
	size BIGINT NOT NULL,
	history TEXT NOT NULL,
	sequence BIGINT NOT NULL,
	delivered_at BIGINT NOT NULL
);
CREATE INDEX IF NOT EXISTS exonode_outbox_kept_history ON exonode_outbox_kept (history, delivered_at)`

// createIfSafe creates a missing table in PostgreSQL. It fails, and so rolls back, if the table could halt logical
// replication or expose payloads. The JavaScript and Python clients have the same statements.
const createIfSafe = `DO $$ BEGIN
	PERFORM pg_advisory_xact_lock(hashtext('exonode outbox'));
	IF to_regclass('exonode_outbox_kept') IS NOT NULL THEN RETURN; END IF;
	` + KeptSchema + `;
	IF (SELECT relrowsecurity FROM pg_class WHERE oid = 'exonode_outbox'::regclass) THEN
		RAISE 'the outbox has row-level security, which the new table would lack';
	END IF;
	IF EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
		JOIN pg_publication_tables p ON p.schemaname = n.nspname AND p.tablename = c.relname WHERE c.oid = 'exonode_outbox_kept'::regclass) THEN
		RAISE 'the new table would be in a publication, so subscribers need it first';
	END IF;
	IF EXISTS (SELECT FROM pg_class c, aclexplode(c.relacl) a WHERE c.oid = 'exonode_outbox_kept'::regclass AND a.grantee <> c.relowner
		AND NOT has_table_privilege(a.grantee, 'exonode_outbox'::regclass,
			a.privilege_type || CASE WHEN a.is_grantable THEN ' WITH GRANT OPTION' ELSE '' END)) THEN
		RAISE 'default privileges would grant more on the new table than on the outbox';
	END IF;
END $$`

// tryKept returns an error unless the table exists, and its user has all rights that a Sender needs.
func tryKept(ctx context.Context, db database) error {
	for _, statement := range []string{
		"INSERT INTO exonode_outbox_kept SELECT * FROM exonode_outbox_kept WHERE 1 = 0",
		"UPDATE exonode_outbox_kept SET size = 0 WHERE 1 = 0",
		"DELETE FROM exonode_outbox_kept WHERE 1 = 0",
	} {
		if err := db.exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// createKept creates the table if it is missing, and then does as tryKept.
func createKept(ctx context.Context, db database) error {
	if err := tryKept(ctx, db); err == nil || isTemporary(err) {
		return err
	}
	statements := []string{createIfSafe}
	if !db.postgres {
		statements = strings.Split(KeptSchema, ";")
	}
	var failure error
	for _, statement := range statements {
		if err := db.exec(ctx, statement); err != nil && failure == nil {
			failure = err // another process may be creating it
		}
	}
	err := tryKept(ctx, db)
	if err != nil && failure != nil {
		return fmt.Errorf("%w (%w)", err, failure)
	}
	return err
}

const upsertKept = `INSERT INTO exonode_outbox_kept (id, event, size, history, sequence, delivered_at) VALUES ($1, $2, $3, $4, $5, $6)
	ON CONFLICT (id) DO UPDATE SET event = excluded.event, size = excluded.size,
		history = excluded.history, sequence = excluded.sequence, delivered_at = excluded.delivered_at`

// keep returns the statement that stores an event with its place in a history.
func keep(r row, h api.History, sequence uint64) statement {
	return statement{upsertKept, []any{r.id, r.text, len(r.text), h.Header(), int64(sequence), time.Now().UnixMilli()}}
}

// explain adds errCannotKeep to a statement's error, if that applies.
func (s statement) explain(err error) error {
	if s.text == upsertKept && isPermanent(err) {
		return fmt.Errorf("%w: %w", errCannotKeep, err)
	}
	return err
}

// errCannotKeep tells the Sender to deliver without keeping.
var errCannotKeep = errors.New("exonode_outbox_kept refuses the event")

// keptHistories returns the histories of the kept events. It steps through the index, and so doesn't read every row.
func keptHistories(ctx context.Context, db database) ([]api.History, error) {
	var all []api.History
	for after := ""; ; {
		name, err := queryValue[sql.NullString](ctx, db, "SELECT min(history) FROM exonode_outbox_kept WHERE history > $1", after)
		if err != nil || !name.Valid {
			return all, err
		}
		all = append(all, api.HistoryFromHeader(name.String))
		after = name.String
	}
}

// keptBeyond returns the oldest events that the ledger may have lost, with their marks.
func keptBeyond(ctx context.Context, db database, earlier resend.Earlier) ([]parcel, error) {
	type keptRow struct {
		row
		delivered int64
	}
	rows, err := queryAll(ctx, db, func(r *keptRow) []any { return []any{&r.id, &r.text, &r.delivered} },
		"SELECT id, event, delivered_at FROM exonode_outbox_kept WHERE history = $1 AND sequence >= $2 ORDER BY id LIMIT $3",
		earlier.History.Header(), int64(earlier.Shared), batch)
	if err != nil {
		return nil, err
	}
	var parcels []parcel
	for _, r := range rows {
		p := parse([]row{r.row}, &earlier.Shared)[0]
		if p.Err == nil {
			p.event.MarkResent(chain.ResentMark{Epoch: earlier.History.Epoch, Time: time.UnixMilli(r.delivered)})
			if p.row, err = p.asSent(); err != nil {
				return nil, err
			}
		}
		parcels = append(parcels, p)
	}
	return parcels, nil
}

// adopt notes that the current history has an earlier one's first entries too.
func adopt(ctx context.Context, db database, earlier resend.Earlier, current api.History) error {
	return db.exec(ctx, "UPDATE exonode_outbox_kept SET history = $1 WHERE history = $2 AND sequence < $3",
		current.Header(), earlier.History.Header(), int64(earlier.Shared))
}

// trim deletes the events beyond the bounds. Only those of the confirmed history expire after age.
// It looks before it deletes, since SQLite would hold the write lock during the search.
func trim(ctx context.Context, db database, confirmed api.History, age time.Duration, bytes int64) error {
	const expired = " FROM exonode_outbox_kept WHERE history = $1 AND delivered_at < $2 OR delivered_at < $3"
	now := time.Now()
	bounds := []any{confirmed.Header(), now.Add(-age).UnixMilli(), now.Add(-max(age, resend.Unconfirmed)).UnixMilli()}
	found, err := queryValue[bool](ctx, db, "SELECT EXISTS (SELECT 1"+expired+")", bounds...)
	if err != nil {
		return err
	}
	if found {
		if err := db.exec(ctx, "DELETE"+expired, bounds...); err != nil {
			return err
		}
	}
	cutoff, err := queryValue[string](ctx, db, `SELECT id FROM (SELECT id, sum(size) OVER (ORDER BY id DESC) AS total FROM exonode_outbox_kept) totals
		WHERE total > CAST($1 AS BIGINT) ORDER BY id DESC LIMIT 1`, bytes)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	if err != nil {
		return err
	}
	return db.exec(ctx, "DELETE FROM exonode_outbox_kept WHERE id <= $1", cutoff)
}
