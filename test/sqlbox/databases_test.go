package sqlbox_test

import (
	"database/sql"
	"path/filepath"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/exonode/exonode/bridge/sqlbox"
)

// source says how to open a database.
type source struct{ driver, name string }

func (s source) open() (*sql.DB, error) { return sql.Open(s.driver, s.name) }

// databases are the databases under test. Each function returns a new, empty one.
var databases = map[string]func(t testing.TB) source{"SQLite": sqlite, "PostgreSQL": postgres}

func sqlite(t testing.TB) source {
	return source{"sqlite", "file:" + filepath.Join(t.TempDir(), "app.db") + "?_pragma=busy_timeout(10000)&_pragma=journal_mode(wal)&_txlock=immediate"}
}

func postgres(t testing.TB) source { return startServer(t).source("") }

// connect returns a pool, which is closed when the test ends.
func connect(t testing.TB, s source) *sql.DB {
	t.Helper()
	db, err := s.open()
	must(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

// prepared returns a database with the outbox and a table of an application.
func prepared(t testing.TB, s source) *sql.DB {
	t.Helper()
	db := connect(t, s)
	for _, statement := range []string{sqlbox.Schema, sqlbox.Schema, "CREATE TABLE accounts (id INTEGER PRIMARY KEY)"} {
		_, err := db.Exec(statement)
		must(t, err)
	}
	return db
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
