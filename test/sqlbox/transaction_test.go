package sqlbox_test

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"testing"

	"github.com/exonode/exonode/bridge/sqlbox"
)

// session shows nothing of what it wraps. Like an ORM's session, it has Commit and Rollback even before it begins.
type session struct{ sqlbox.Tx }

func (session) Commit() error   { return nil }
func (session) Rollback() error { return nil }

// router embeds a pool, but runs statements in a transaction.
type router struct {
	*sql.DB
	tx *sql.Tx
}

func (r router) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return r.tx.ExecContext(ctx, query, args...)
}

// watched counts the statements of a transaction, and fails the first ones.
type watched struct {
	sqlbox.Tx
	failures, statements int
}

func (w *watched) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	w.statements++
	if w.statements <= w.failures {
		return nil, io.ErrUnexpectedEOF
	}
	return w.Tx.ExecContext(ctx, query, args...)
}

func TestAddNeedsATransaction(t *testing.T) {
	all := map[string]source{"SQLite": sqlite(t), "PostgreSQL": postgres(t), "PgBouncer": startServer(t).pooled("exec")}
	for name, s := range all {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			db := prepared(t, s)
			conn, err := db.Conn(ctx)
			must(t, err)
			defer conn.Close()
			refuse := func() {
				t.Helper()
				for _, tx := range []sqlbox.Tx{db, struct{ *sql.DB }{db}, session{db}, conn, struct{ *sql.Conn }{conn}, session{conn}} {
					if _, err := sqlbox.Add(ctx, tx, event("")); !errors.Is(err, sqlbox.ErrNoTransaction) {
						t.Errorf("%T without a transaction: %v", tx, err)
					}
				}
			}
			accept := func(transactions ...sqlbox.Tx) {
				t.Helper()
				for _, tx := range transactions {
					if _, err := sqlbox.Add(ctx, tx, event("")); err != nil {
						t.Fatalf("%T: %v", tx, err)
					}
				}
			}
			expect := func(when string, want int) {
				t.Helper()
				if n := count(t, db, "exonode_outbox"); n != want {
					t.Errorf("%s, the outbox has %d rows, want %d", when, n, want)
				}
			}
			refuse()
			for _, end := range []string{"ROLLBACK", "COMMIT"} {
				expect("before "+end, 0)
				_, err = conn.ExecContext(ctx, "BEGIN")
				must(t, err)
				accept(conn, struct{ *sql.Conn }{conn}, session{conn})
				_, err = conn.ExecContext(ctx, end)
				must(t, err)
				refuse()
			}
			expect("after COMMIT", 3)

			tx, err := db.Begin()
			must(t, err)
			defer tx.Rollback()
			accept(tx, struct{ *sql.Tx }{tx}, session{tx}, router{db, tx})
			expect("before Commit", 3)
			must(t, tx.Commit())
			expect("after Commit", 7)

			accept(sqlbox.Autocommit(db), sqlbox.Autocommit(conn))
			expect("with Autocommit", 9)
		})
	}
}

func TestAnOutageIsNoTransaction(t *testing.T) {
	db := prepared(t, postgres(t))
	for failures := 1; failures <= 3; failures++ {
		_, err := sqlbox.Add(t.Context(), &watched{Tx: db, failures: failures}, event(""))
		if n := count(t, db, "exonode_outbox"); !errors.Is(err, io.ErrUnexpectedEOF) || n != 0 {
			t.Errorf("after %d failures, the outbox has %d rows, and the error is %v", failures, n, err)
		}
	}
}

// embedding embeds a transaction, as sqlx does, and passes its statements to a counter.
type embedding struct {
	*sql.Tx
	counter *watched
}

func (e embedding) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return e.counter.ExecContext(ctx, query, args...)
}

func TestKnownTransactionCostsOneStatement(t *testing.T) {
	tx, err := prepared(t, sqlite(t)).Begin()
	must(t, err)
	defer tx.Rollback()
	counter := &watched{Tx: tx}
	_, err = sqlbox.Add(t.Context(), embedding{tx, counter}, event(""))
	must(t, err)
	if counter.statements != 1 {
		t.Errorf("Add ran %d statements", counter.statements)
	}
}
