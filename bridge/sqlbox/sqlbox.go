// Package sqlbox keeps a database and its audit trail consistent. [Add] writes an event to a table in
// the caller's own transaction, so the change and its event commit together or not at all. [Run]
// delivers the events to the cluster. It works with SQLite and PostgreSQL, and needs no driver itself.
// With SQLite, set a busy_timeout: Run also writes to the database.
//
//	db.ExecContext(ctx, sqlbox.Schema) // once
//	go sqlbox.Run(ctx, db, client)     // in any number of processes
//
//	tx, err := db.BeginTx(ctx, nil)
//	...
//	tx.ExecContext(ctx, "UPDATE accounts SET frozen = TRUE WHERE id = $1", id)
//	sqlbox.Add(ctx, tx, chain.Event{Kind: "account.freeze", Source: "urn:bank", Payload: data})
//	tx.Commit()
//
// Each event is in the chain once, whatever crashes. A row leaves the table once a quorum has its
// event on disk. If the cluster refuses an event, its row stays, and the column refused says why.
// Run logs the number of such rows every minute, [Sender.Backlog] counts them, and [RetryRefused]
// offers them again.
//
// Delivered events stay in a second table for 15 minutes, and are sent again if a takeover or a
// restore loses them. [Sender] has the options.
package sqlbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/oklog/ulid/v2"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// Schema creates the table, in SQLite and in PostgreSQL. A row's ID is a ULID from Add. So rows sort
// by time, and no ID is issued again after the database fails over to a replica that lagged.
const Schema = `CREATE TABLE IF NOT EXISTS exonode_outbox (
	id TEXT PRIMARY KEY,
	event TEXT NOT NULL,
	refused TEXT
)`

// Add writes an event in the caller's transaction. It sets an empty ID, and the returned event has it.
// Run's client sets an empty Source and Workspace. An event that no cluster would accept is an error
// that wraps a [*chain.FieldError]: roll back, since its change would have no entry.
// Without an open transaction, the error wraps [ErrNoTransaction].
func Add(ctx context.Context, tx Tx, event chain.Event) (chain.Event, error) {
	id := ulid.Make().String()
	event.ID = cmp.Or(event.ID, id)
	event.SetDefaults()
	if err := check(event); err != nil {
		return event, fmt.Errorf("sqlbox: event %q: %w", event.ID, err)
	}
	r, err := encode(id, &event)
	if err != nil {
		return event, fmt.Errorf("sqlbox: event %q: %w", event.ID, err)
	}
	err = insertRow(ctx, tx, r)
	if errors.Is(err, ErrNoTransaction) {
		return event, fmt.Errorf("sqlbox: add event %q: %w", event.ID, err)
	}
	if err != nil {
		return event, fmt.Errorf("sqlbox: add event %q (has the table been created with sqlbox.Schema?): %w", event.ID, err)
	}
	return event, nil
}

// check validates an event as it will be once the client has filled it in.
func check(event chain.Event) error {
	event.Workspace = cmp.Or(event.Workspace, api.DefaultWorkspace)
	event.Source = cmp.Or(event.Source, "client")
	if err := event.Validate(chain.DefaultMaxPayload); err != nil {
		return err
	}
	if !strings.Contains(event.Kind, ".") { // the chain's format allows a single word, the catalog doesn't
		return &chain.FieldError{Field: "kind", Reason: chain.BadSyntax, Detail: "at least two lower-case words, joined by dots, such as refund.issue"}
	}
	return nil
}
