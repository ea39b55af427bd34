package sqlbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"
)

// This file runs a Sender's statements within a time limit.

const (
	// defaultTimeout is how long the database may take for a statement.
	defaultTimeout = 30 * time.Second
	// maxSlowness is the factor by which the limit of a slow statement can grow.
	maxSlowness = 32
)

// errSilent is the error of a statement that took too long. The statement may still take effect.
var errSilent = errors.New("the database didn't answer")

// database is a pool with a time limit.
type database struct {
	pool     *sql.DB
	timeout  time.Duration
	postgres bool
	// slow has the next limit of each statement whose last attempt took too long. If it is nil, limits don't grow.
	slow *sync.Map
}

// statement is an SQL statement with its parameters.
type statement struct {
	text string
	args []any
}

// within runs work, and stops waiting for it when the time is over. Some drivers ignore their context while a connection is
// silent, so work may outlive the call, and must share no variables with the caller.
//
// Work with the same name gets twice as long after each timeout, so that it passes in the end if it is only slow.
func within[T any](ctx context.Context, d database, name string, work func(context.Context) (T, error)) (T, error) {
	limit := d.takeLimit(name)
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	type outcome struct {
		value T
		err   error
	}
	done := make(chan outcome, 1)
	go func() {
		value, err := work(limited)
		done <- outcome{value, err}
	}()
	var result outcome
	select {
	case result = <-done:
	case <-limited.Done():
		result.err = limited.Err()
	}
	timedOut := result.err != nil && limited.Err() != nil && ctx.Err() == nil
	if !timedOut {
		return result.value, result.err
	}
	if d.slow != nil {
		d.slow.Store(name, min(2*limit, maxSlowness*d.timeout))
	}
	return result.value, fmt.Errorf("%w within %v", errSilent, limit)
}

// takeLimit returns the limit for the next attempt of some work.
func (d database) takeLimit(name string) time.Duration {
	if d.slow == nil {
		return d.timeout
	}
	if limit, found := d.slow.LoadAndDelete(name); found {
		return limit.(time.Duration)
	}
	return d.timeout
}

// exec runs a statement.
func (d database) exec(ctx context.Context, text string, args ...any) error {
	_, err := within(ctx, d, text, func(ctx context.Context) (sql.Result, error) {
		return d.pool.ExecContext(ctx, text, args...)
	})
	return err
}

// transact runs statements in one transaction. The time limit is for all of them.
func (d database) transact(ctx context.Context, statements []statement) error {
	if len(statements) == 0 {
		return nil
	}
	_, err := within(ctx, d, "transaction", func(ctx context.Context) (struct{}, error) {
		return struct{}{}, d.commit(ctx, statements)
	})
	return err
}

func (d database) commit(ctx context.Context, statements []statement) error {
	tx, err := d.pool.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // has no effect after Commit
	if d.postgres {
		// If the connection goes silent, the server would keep the rows locked for hours, and block every Sender.
		limit := fmt.Sprintf("SET LOCAL idle_in_transaction_session_timeout = %d", min(d.timeout, time.Hour).Milliseconds())
		if _, err := tx.ExecContext(ctx, limit); err != nil {
			return err
		}
	}
	for _, s := range statements {
		if _, err := tx.ExecContext(ctx, s.text, s.args...); err != nil {
			return s.explain(err)
		}
	}
	return tx.Commit()
}

// queryAll returns a query's rows. fields returns a pointer for each column.
func queryAll[T any](ctx context.Context, d database, fields func(*T) []any, text string, args ...any) ([]T, error) {
	return within(ctx, d, text, func(ctx context.Context) ([]T, error) {
		found, err := d.pool.QueryContext(ctx, text, args...)
		if err != nil {
			return nil, err
		}
		defer found.Close()
		var all []T
		for found.Next() {
			var one T
			if err := found.Scan(fields(&one)...); err != nil {
				return nil, err
			}
			all = append(all, one)
		}
		return all, found.Err()
	})
}

// queryValue returns the only column of a query's first row, or sql.ErrNoRows.
func queryValue[T any](ctx context.Context, d database, text string, args ...any) (T, error) {
	return within(ctx, d, text, func(ctx context.Context) (T, error) {
		var value T
		err := d.pool.QueryRowContext(ctx, text, args...).Scan(&value)
		return value, err
	})
}

// query returns rows that have an ID and an event.
func query(ctx context.Context, d database, text string, args ...any) ([]row, error) {
	return queryAll(ctx, d, func(r *row) []any { return []any{&r.id, &r.text} }, text, args...)
}

// The SQLSTATEs of PostgreSQL that need special treatment.
const (
	stateNoTransaction     = "25P01"
	stateNotPermitted      = "42501"
	stateDuplicatePrepared = "42P05" // a pooler has passed on another client's session
)

// sqlState returns an error's SQLSTATE, or "" if it has none.
func sqlState(err error) string {
	var coded interface{ SQLState() string }
	if !errors.As(err, &coded) {
		return ""
	}
	return coded.SQLState()
}

// isPermanent reports whether an error's SQLSTATE is that of a broken access rule or constraint.
func isPermanent(err error) bool {
	state := sqlState(err)
	return strings.HasPrefix(state, "42") && state != stateDuplicatePrepared || strings.HasPrefix(state, "23")
}

// isTemporary reports whether an error is known to say nothing about a table or the rights on it.
func isTemporary(err error) bool {
	return errors.Is(err, errSilent) || sqlState(err) != "" && !isPermanent(err)
}
