package sqlbox_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/exonode/exonode/bridge/sqlbox"
)

func TestHiddenEvents(t *testing.T) {
	const (
		secure = "ALTER TABLE exonode_outbox ENABLE ROW LEVEL SECURITY;"
		open   = "CREATE POLICY drain ON exonode_outbox TO drainer USING (true);"
	)
	s := startServer(t)
	admin := connect(t, s.source(""))
	execute(t, admin, "CREATE ROLE drainer LOGIN; CREATE ROLE writer LOGIN")
	for _, c := range []struct {
		name, setup, report string
		delivered           int
	}{
		{"restricted roles", "SELECT", "", 1},
		{"no policy", secure, "row-level security", 0},
		{"policy per tenant", secure + "CREATE POLICY own ON exonode_outbox USING (id = current_setting('app.tenant', true))", "row-level security", 0},
		{"the advice", secure + open, "", 1},
		{"policy for another role", secure + "CREATE POLICY drain ON exonode_outbox TO writer USING (true)", "row-level security", 0},
		{"restrictive policy", secure + open + "CREATE POLICY own ON exonode_outbox AS RESTRICTIVE USING (id = '')", "row-level security", 0},
		{"policy only for reading", secure + "CREATE POLICY drain ON exonode_outbox FOR SELECT USING (true)", "row-level security", 1},
		{"kept events", "ALTER TABLE exonode_outbox_kept ENABLE ROW LEVEL SECURITY", "ON exonode_outbox_kept", 1},
		{"schema per tenant", "CREATE SCHEMA acme CREATE TABLE exonode_outbox (id TEXT)", "the schema acme", 1},
		{"closed catalog", "REVOKE SELECT ON pg_policy FROM public", "can't check", 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			execute(t, admin, "DROP DATABASE IF EXISTS trial WITH (FORCE)")
			execute(t, admin, "CREATE DATABASE trial")
			owner := prepared(t, s.source("dbname=trial"))
			execute(t, owner, sqlbox.KeptSchema)
			execute(t, owner, `GRANT INSERT ON exonode_outbox, accounts TO writer;
				GRANT SELECT, INSERT, UPDATE, DELETE ON exonode_outbox, exonode_outbox_kept TO drainer`)
			tx, err := connect(t, s.source("dbname=trial user=writer")).Begin()
			must(t, err)
			defer tx.Rollback()
			_, err = sqlbox.Add(t.Context(), session{tx}, event("a"))
			must(t, err)
			must(t, tx.Commit())
			execute(t, owner, c.setup)

			check := func(call string, err error) {
				t.Helper()
				reported := errors.Is(err, sqlbox.ErrHidden) && strings.Contains(err.Error(), c.report)
				if c.report == "" && err != nil || c.report != "" && !reported {
					t.Errorf("%s: %v, want %q", call, err, c.report)
				}
			}
			db := connect(t, s.source("dbname=trial user=drainer"))
			l := newLedger()
			sender := &sqlbox.Sender{DB: db, Client: l}
			for range 2 {
				_, err = sender.Deliver(t.Context())
				check("Deliver", err)
			}
			_, err = sender.Backlog(t.Context())
			check("Backlog", err)
			if len(l.ids) != c.delivered {
				t.Errorf("%d events were delivered, want %d", len(l.ids), c.delivered)
			}
			_, err = (&sqlbox.Sender{DB: db, Client: l, AllowHidden: true}).Deliver(t.Context())
			must(t, err)
			if c.report != "" {
				run(t, sender).await(t, c.report)
			}
		})
	}
}
