package sqlbox

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"
)

// This file finds out if an outbox may have events that its Sender can't see. Those would be neither delivered nor counted.

// ErrHidden means that row-level security, or a table in another schema, may hide events from a [Sender]. The visible
// events are still delivered. Follow the error's advice, or set [Sender.AllowHidden].
var ErrHidden = errors.New("events may be hidden from the sender")

var errReadOnly = errors.New("the database is read-only, as a replica is: connect to the primary")

// inspection is what a Sender knows about its database.
type inspection struct {
	postgres bool
	// server changes when PostgreSQL restarts or fails over.
	server string
	// hidden wraps ErrHidden, or is nil.
	hidden error
}

// inspectIfDue inspects the database now and then, and after each error.
func (s *Sender) inspectIfDue(ctx context.Context) error {
	if time.Now().Before(s.nextInspection) {
		return nil
	}
	d := s.plainDatabase() // with growing limits, the Sender would be slow to notice the end of an outage
	found, err := inspect(ctx, d, s.AllowHidden)
	if err == nil && found.postgres {
		err = requireWritable(ctx, d)
	}
	if err != nil {
		return fmt.Errorf("inspect the database: %w", err)
	}
	if found.server != s.inspected.server {
		s.rewindErasures()
	}
	s.inspected = found
	s.nextInspection = time.Now().Add(upkeep)
	return nil
}

func inspect(ctx context.Context, d database, allowHidden bool) (inspection, error) {
	// PostgreSQL rounds, and SQLite truncates. A function of only one of them would put errors into the other's log.
	postgres, err := queryValue[bool](ctx, d, "SELECT CAST(1.9 AS INTEGER) = 2")
	if err != nil || !postgres {
		return inspection{}, err
	}
	found := inspection{postgres: true}
	found.server, err = queryValue[string](ctx, d, "SELECT extract(epoch FROM pg_postmaster_start_time())::text")
	if err != nil && sqlState(err) != stateNotPermitted {
		return inspection{}, err
	}
	if allowHidden {
		return found, nil
	}
	problem, err := whyHidden(ctx, d)
	if sqlState(err) == stateNotPermitted { // a role that can't read the catalog must still deliver
		problem = fmt.Sprintf("it can't check that it sees all rows (%v): grant that right", err)
	} else if err != nil {
		return inspection{}, err
	}
	if problem != "" {
		found.hidden = fmt.Errorf("%w: %s; if every event has a Sender that sees it, set AllowHidden instead", ErrHidden, problem)
	}
	return found, nil
}

// filteredRole returns the current role if policies may keep it from reading, updating or deleting a row of the table $1.
// The role 0 is PUBLIC.
const filteredRole = `WITH policies AS (
		SELECT polcmd::text AS command, polpermissive AS permissive, pg_get_expr(polqual, polrelid) = 'true' AS passes_all
		FROM pg_policy WHERE polrelid = to_regclass($1::text)
		AND EXISTS (SELECT FROM unnest(polroles) holder WHERE CASE WHEN holder = 0 THEN true ELSE pg_has_role(holder, 'USAGE') END))
	SELECT current_user::text FROM unnest(ARRAY['r', 'w', 'd']) needed WHERE row_security_active(to_regclass($1::text)::oid)
	AND (NOT EXISTS (SELECT FROM policies WHERE command IN (needed, '*') AND permissive AND passes_all)
		OR EXISTS (SELECT FROM policies WHERE command IN (needed, '*') AND NOT permissive AND NOT passes_all))`

// otherSchema returns a schema whose outbox isn't the one on the search path.
const otherSchema = `SELECT relnamespace::regnamespace::text FROM pg_class WHERE relname = 'exonode_outbox'
	AND oid IS DISTINCT FROM to_regclass('exonode_outbox') AND relkind IN ('r', 'p') AND relpersistence <> 't' ORDER BY 1 LIMIT 1`

// whyHidden returns a problem with its remedy, or "" if the pool sees every event.
func whyHidden(ctx context.Context, d database) (string, error) {
	for _, table := range []string{"exonode_outbox", "exonode_outbox_kept"} {
		role, err := queryValue[string](ctx, d, filteredRole, table)
		if errors.Is(err, sql.ErrNoRows) {
			continue
		}
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("row-level security limits the role %s in %s: deliver with a role that may use all rows, "+
			"as after CREATE POLICY drain ON %[2]s TO the_role USING (true)", role, table), nil
	}
	schema, err := queryValue[string](ctx, d, otherSchema)
	if errors.Is(err, sql.ErrNoRows) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("the schema %s has a table exonode_outbox that this sender doesn't read: "+
		"deliver its events, and then let all tenants share one table", schema), nil
}

// requireWritable returns errReadOnly if the pool leads to a replica, whose outbox may look empty for ever.
// It closes such connections, since after a failover only a new one may reach the primary.
func requireWritable(ctx context.Context, d database) error {
	for range d.pool.Stats().Idle + 1 {
		writable, err := within(ctx, d, "writable", func(ctx context.Context) (bool, error) {
			return closeIfReadOnly(ctx, d.pool)
		})
		if err != nil || writable {
			return err
		}
	}
	return errReadOnly
}

// closeIfReadOnly tests one of a pool's connections.
func closeIfReadOnly(ctx context.Context, pool *sql.DB) (writable bool, _ error) {
	conn, err := pool.Conn(ctx)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	if err := conn.QueryRowContext(ctx, "SELECT current_setting('transaction_read_only') = 'off'").Scan(&writable); err != nil {
		return false, err
	}
	if !writable {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // this error makes the pool close it
	}
	return writable, nil
}
