package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
)

// The statements for a table of events, whose name replaces TBL.
const (
	createTable = `CREATE TABLE TBL (seq bigint NOT NULL, time timestamptz NOT NULL, id text NOT NULL, workspace text NOT NULL,
		source text NOT NULL, kind text NOT NULL, subject text NOT NULL, actor text NOT NULL, payload jsonb NOT NULL)`
	createIndexes   = `ALTER TABLE TBL ADD PRIMARY KEY (seq); ` + questionIndexes
	questionIndexes = `CREATE INDEX ON TBL (time); CREATE INDEX ON TBL (subject);
		CREATE INDEX ON TBL (kind); CREATE INDEX ON TBL (actor, time); CREATE INDEX ON TBL (workspace, seq);
		CREATE INDEX ON TBL (workspace, time)`
)

var columns = []string{"seq", "time", "id", "workspace", "source", "kind", "subject", "actor", "payload"}

// databaseSettings suit an SSD. Without standbys, loading needn't write the log.
var databaseSettings = []string{
	"shared_buffers=2GB", "random_page_cost=1.1", "work_mem=64MB", "maintenance_work_mem=1GB", "wal_level=minimal", "max_wal_senders=0",
}

// database is a single PostgreSQL server that answers questions.
type database struct{ postgresCluster }

// start starts the server in dir. If fresh is set, it creates that first. Close must follow, even after an error.
func (d *database) start(ctx context.Context, dir string, fresh bool) (err error) {
	d.table.connections = 1
	d.env = []string{"LC_ALL=C"}
	d.stop = syscall.SIGINT // a clean shutdown, since the data may be used again
	if err := d.makeDir(dir); err != nil {
		return err
	}
	if fresh {
		d.password = rand.Text()
		if err := d.initdb(dir); err != nil {
			return err
		}
	}
	password, err := os.ReadFile(filepath.Join(dir, "password"))
	if err != nil {
		return err
	}
	d.password = string(password)
	if d.listen, err = d.addrs(1); err != nil {
		return err
	}
	if err := d.serve(dir, 0, databaseSettings...); err != nil {
		return err
	}
	return d.connect(ctx)
}

// load creates a table with the first n events of a year.
func (d *database) load(ctx context.Context, name string, y year, n int) error {
	err := pgx.BeginFunc(ctx, d.pool, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, strings.ReplaceAll(createTable, "TBL", name)); err != nil {
			return err
		}
		_, err := tx.CopyFrom(ctx, pgx.Identifier{name}, columns, pgx.CopyFromSlice(n, func(i int) ([]any, error) {
			e, _ := y.event(i)
			return []any{i, time.Unix(0, e.ClientTime), e.ID, e.Workspace, e.Source, e.Kind, e.Subject, e.Actor(), e.Payload}, nil
		}))
		if err != nil {
			return err
		}
		_, err = tx.Exec(ctx, strings.ReplaceAll(createIndexes, "TBL", name))
		return err
	})
	if err != nil {
		return err
	}
	if _, err := d.pool.Exec(ctx, "VACUUM ANALYZE "+name); err != nil {
		return err
	}
	_, err = d.pool.Exec(ctx, "CHECKPOINT")
	return err
}

// ask puts a question to a table. The driver prepares each statement once.
func (d *database) ask(ctx context.Context, name string, q question) (a answer, _ error) {
	var conditions []string
	var args []any
	where := func(applies bool, condition string, value any) {
		if applies {
			args = append(args, value)
			conditions = append(conditions, fmt.Sprint(condition, " $", len(args)))
		}
	}
	where(q.Subject != "", "subject =", q.Subject)
	where(q.Actor != "", "actor =", q.Actor)
	where(q.Workspace != "", "workspace =", q.Workspace)
	where(q.Kind != "", "kind =", q.Kind)
	where(q.EventTimeFrom != 0, "time >=", time.Unix(0, q.EventTimeFrom))
	where(q.EventTimeTo != 0, "time <", time.Unix(0, q.EventTimeTo))
	where(q.ip != "", "payload->>'ip' =", q.ip)

	var e entry
	var n int
	what := strings.Join(columns, ", ")
	order := "ORDER BY seq"
	fields := []any{&e.sequence, &e.time, &e.id, &e.workspace, &e.source, &e.kind, &e.subject, &e.actor, &e.payload}
	switch {
	case q.newest:
		order = fmt.Sprint("ORDER BY seq DESC LIMIT ", pageSize)
	case q.perDay:
		what = "date_bin('1 day', time, '2000-01-01Z'), count(*)"
		order = "GROUP BY 1"
		fields = []any{&e.time, &n}
	}
	query := fmt.Sprintf("SELECT %s FROM %s WHERE %s %s", what, name, strings.Join(conditions, " AND "), order)
	rows, err := d.pool.Query(ctx, query, args...)
	if err != nil {
		return a, err
	}
	_, err = pgx.ForEachRow(rows, fields, func() error {
		if q.perDay {
			a.count(e.time, n)
		} else {
			a.entries = append(a.entries, e)
		}
		return nil
	})
	return a, err
}
