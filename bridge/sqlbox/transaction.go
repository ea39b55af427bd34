package sqlbox

import (
	"context"
	"database/sql"
	"errors"
)

// This file makes sure that an event is added in a transaction.

// ErrNoTransaction means that [Add] has written nothing, since the event would outlast a rollback. Pass the transaction
// that makes the change, or use [Autocommit].
var ErrNoTransaction = errors.New("the connection has no open transaction, so the event would outlast a rollback: " +
	"pass the transaction that makes your change, or sqlbox.Autocommit(db) if the event belongs to no change")

// Tx is the part of a transaction that Add needs: a *sql.Tx, a *sql.Conn after BEGIN, or a wrapper of either.
//
// Add knows a *sql.Tx, and the types that embed one. For any other type, it first asks the database whether a transaction
// is open. That takes one more statement in PostgreSQL. In SQLite it takes two, which fail without harm.
type Tx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// Autocommit lets [Add] use a pool, or a connection without a transaction. The event is then committed at once, so use
// it only for an event that belongs to no change, such as a failed sign-in.
func Autocommit(db Tx) Tx { return autocommit{db} }

type autocommit struct{ Tx }

// sqlTx has the methods that mark a *sql.Tx. Commit and Rollback alone don't: an ORM's session has them before it begins.
type sqlTx interface {
	Commit() error
	Rollback() error
	StmtContext(context.Context, *sql.Stmt) *sql.Stmt
}

const (
	insert = "INSERT INTO exonode_outbox (id, event) VALUES ($1, $2)"
	// insertInSQLite does the same, but PostgreSQL rejects its syntax.
	insertInSQLite = "INSERT OR ABORT INTO exonode_outbox (id, event) VALUES ($1, $2)"

	// probePostgres succeeds only in a transaction of PostgreSQL. The insert takes the same lock.
	probePostgres = "LOCK TABLE exonode_outbox IN ROW EXCLUSIVE MODE"
	// probeSQLite fails in a transaction of SQLite. Outside one it has no effect, since that setting is always off.
	probeSQLite = "PRAGMA temp.synchronous = OFF"
)

// insertRow writes a row, unless it would be committed at once without the caller's consent.
func insertRow(ctx context.Context, tx Tx, r row) error {
	switch tx.(type) {
	case sqlTx, autocommit:
		return r.write(ctx, tx, insert)
	case *sql.DB:
		return ErrNoTransaction
	}
	// PostgreSQL's probe comes first, since an error aborts a transaction there, and doesn't in SQLite.
	_, probed := tx.ExecContext(ctx, probePostgres)
	switch state := sqlState(probed); {
	case probed == nil:
		return r.write(ctx, tx, insert)
	case state == stateNoTransaction:
		return ErrNoTransaction
	case state != "":
		return probed
	}
	if _, err := tx.ExecContext(ctx, probeSQLite); err == nil {
		return ErrNoTransaction
	}
	// Both probes also fail while PostgreSQL is unreachable. The insert must not succeed if it is back by now.
	err := r.write(ctx, tx, insertInSQLite)
	if sqlState(err) != "" {
		return probed
	}
	return err
}

func (r row) write(ctx context.Context, tx Tx, text string) error {
	_, err := tx.ExecContext(ctx, text, r.id, r.text)
	return err
}
