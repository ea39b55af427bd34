package sqlbox_test

import (
	"context"
	"database/sql"
	"fmt"
	"testing"

	"github.com/exonode/exonode/bridge/sqlbox"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

// recording remembers the events that a ledger gets.
type recording struct {
	*ledger
	events []chain.Event
}

func (r *recording) AppendBatch(ctx context.Context, events []chain.Event) []client.Result {
	r.events = append(r.events, events...)
	return r.ledger.AppendBatch(ctx, events)
}

// checkRoundTrip follows an event with non-Latin text through a refusal, a delivery and a takeover.
func checkRoundTrip(t *testing.T, writer, drainer *sql.DB) {
	t.Helper()
	want := event("a")
	want.Subject = `Zoë 山田 😀 \u0000 \é`
	add(t, writer, 1, true, want)
	_, err := (&sqlbox.Sender{DB: drainer, Client: refusing{newLedger()}}).Deliver(t.Context())
	must(t, err)
	_, err = sqlbox.RetryRefused(t.Context(), drainer)
	must(t, err)
	for epoch := range uint64(2) {
		r := &recording{ledger: newLedger()}
		r.history.Epoch += epoch
		drain(t, drainer, r)
		if len(r.events) != 1 || r.events[0].Subject != want.Subject || string(r.events[0].Payload) != string(want.Payload) {
			t.Fatalf("epoch %d got %+v", r.history.Epoch, r.events)
		}
	}
}

func TestEncodings(t *testing.T) {
	s := startServer(t)
	admin := connect(t, s.source(""))
	for _, encoding := range []string{"utf8", "latin1", "sql_ascii", "euc_jp"} {
		// pgx leaves a connection's encoding at that of the database, and other drivers choose UTF-8.
		for i, clients := range [][2]string{{encoding, "utf8"}, {"utf8", encoding}} {
			name := fmt.Sprintf("%s_%d", encoding, i)
			t.Run(name, func(t *testing.T) {
				execute(t, admin, fmt.Sprintf("CREATE DATABASE %s ENCODING '%s' LOCALE 'C' TEMPLATE template0", name, encoding))
				settings := "dbname=" + name + " client_encoding="
				checkRoundTrip(t, prepared(t, s.source(settings+clients[0])), connect(t, s.source(settings+clients[1])))
			})
		}
	}
}

func TestPgBouncer(t *testing.T) {
	for _, mode := range []string{"exec", "simple_protocol"} {
		t.Run(mode, func(t *testing.T) {
			db := prepared(t, startServer(t).pooled(mode))
			checkRoundTrip(t, db, db)
		})
	}
}
