package sqlbox_test

import (
	"context"
	"database/sql"
	"net/http"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/bridge/sqlbox"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/resend"
)

// This file tests that keeping events doesn't harm an application that has only upgraded.

func newLedger() *ledger { return &ledger{history: api.History{Chain: chain.ID{1}, Epoch: 1}} }

func execute(t *testing.T, db *sql.DB, statement string) {
	t.Helper()
	_, err := db.Exec(statement)
	must(t, err)
}

// drain delivers with a new Sender, as after a restart, and expects an empty outbox.
func drain(t *testing.T, db *sql.DB, c sqlbox.Client) {
	t.Helper()
	_, err := (&sqlbox.Sender{DB: db, Client: c}).Deliver(t.Context())
	must(t, err)
	if n := count(t, db, "exonode_outbox"); n != 0 {
		t.Errorf("%d events are still waiting", n)
	}
}

func TestNoTableThatIsPublishedOrLessProtected(t *testing.T) {
	db := prepared(t, postgres(t))
	l := newLedger()
	for i, c := range []struct{ setup, undo string }{
		{"ALTER TABLE exonode_outbox ENABLE ROW LEVEL SECURITY", "ALTER TABLE exonode_outbox DISABLE ROW LEVEL SECURITY"},
		{"CREATE PUBLICATION whole FOR ALL TABLES", "DROP PUBLICATION whole"},
		{"ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO public", "GRANT SELECT ON exonode_outbox TO public"},
	} {
		execute(t, db, c.setup)
		add(t, db, i, true, event("a"))
		drain(t, db, l)
		if count(t, db, "pg_tables WHERE tablename = 'exonode_outbox_kept'") != 0 {
			t.Fatalf("the table was created after %s", c.setup)
		}
		execute(t, db, c.undo)
	}
	add(t, db, 9, true, event("b"))
	drain(t, db, l)
	if n := count(t, db, "exonode_outbox_kept"); n != 1 {
		t.Errorf("%d events are kept, want 1", n)
	}
}

// gateway passes events to a ledger, whose stream names its history. It answers questions with a status.
type gateway struct {
	*ledger
	status int
}

func (g gateway) Continues(context.Context, client.Position) (client.Head, error) {
	return client.Head{}, &client.UnreachableError{Tried: []client.Attempt{{Err: &client.ProxyError{Status: g.status}}}}
}

func (g gateway) AppendBatch(ctx context.Context, events []chain.Event) []client.Result {
	if guard := resend.GuardOf(ctx); guard != nil && *guard != g.history {
		return []client.Result{{Err: &client.IncompleteError{Cause: &resend.Changed{History: g.history}}}}
	}
	return g.ledger.AppendBatch(ctx, events)
}

func TestRestartBehindAGatewayThatRefusesHead(t *testing.T) {
	db := prepared(t, sqlite(t))
	l := newLedger()
	add(t, db, 1, true, event("a"))
	drain(t, db, gateway{l, http.StatusForbidden})
	add(t, db, 2, true, event("b"))
	away := sqlbox.Sender{DB: db, Client: gateway{l, http.StatusServiceUnavailable}}
	if n, err := away.Deliver(t.Context()); n != 0 || err == nil {
		t.Errorf("after a temporary failure, %d events were delivered, with the error %v", n, err)
	}
	drain(t, db, gateway{l, http.StatusForbidden})
}

func TestDeliveryOutlastsARefusedCopy(t *testing.T) {
	db := prepared(t, postgres(t))
	execute(t, db, sqlbox.KeptSchema)
	execute(t, db, "ALTER TABLE exonode_outbox_kept ADD CHECK (size < 0)")
	add(t, db, 1, true, event("a"))
	drain(t, db, newLedger())
}

func TestIdleDeliverNeedsNoWriteLock(t *testing.T) {
	db := prepared(t, sqlite(t))
	l := newLedger()
	add(t, db, 1, true, event("a"))
	_, err := sqlbox.Deliver(t.Context(), db, l)
	must(t, err)
	writer, err := db.Begin() // takes the lock at once
	must(t, err)
	defer writer.Rollback()
	if _, err := sqlbox.Deliver(t.Context(), db, l); err != nil {
		t.Errorf("an idle call failed while the application wrote: %v", err)
	}
}
