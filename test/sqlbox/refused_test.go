package sqlbox_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/bridge/sqlbox"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/client/resend"
)

// refusing refuses every event, with a message that no database can store as it is.
type refusing struct{ *ledger }

func (refusing) AppendBatch(_ context.Context, events []chain.Event) []client.Result {
	refusal := client.Result{Err: &api.Error{Code: api.UnknownKind, Message: "no kind for 山田 \x00 \xff"}}
	return slices.Repeat([]client.Result{refusal}, len(events))
}

func TestRetryRefused(t *testing.T) {
	for name, database := range databases {
		t.Run(name, func(t *testing.T) {
			db := prepared(t, database(t))
			deliver := func(c sqlbox.Client) {
				t.Helper()
				_, err := (&sqlbox.Sender{DB: db, Client: c}).Deliver(t.Context())
				must(t, err)
			}
			first := newLedger()
			add(t, db, 1, true, event("a"))
			deliver(first)
			add(t, db, 2, true, event("b"), caused("stale", 0), event("old"))
			deliver(refusing{first})
			_, err := db.Exec(`UPDATE exonode_outbox SET refused = $1 WHERE event LIKE '%"old"%'`, resend.LostCause(0).Error()) // as 0.5.0 did
			must(t, err)

			// After a restore, entry 0 is another one.
			second := &ledger{history: api.History{Chain: first.history.Chain, Epoch: 2}, ids: []string{"other"}}
			deliver(second)
			add(t, db, 3, true, event("c"))
			sender := &sqlbox.Sender{DB: db, Client: second}
			backlog, err := sender.Backlog(t.Context())
			if err != nil || backlog.Waiting != 4 || backlog.Refused != 3 || backlog.Oldest <= 0 {
				t.Errorf("the backlog is %+v: %v", backlog, err)
			}
			t.Run("a new process reports them", func(t *testing.T) { run(t, sender).await(t, "refused=3") })

			if n, err := sqlbox.RetryRefused(t.Context(), db); n != 3 || err != nil {
				t.Errorf("%d events are offered again, want 3: %v", n, err)
			}
			var withCauses int
			must(t, db.QueryRow(`SELECT count(*) FROM exonode_outbox WHERE event LIKE '%"causes"%'`).Scan(&withCauses))
			if withCauses != 0 {
				t.Error("an event still has a cause that now names another entry")
			}
			deliver(second)
			if got := strings.Join(second.ids, " "); got != "other a c b stale old" {
				t.Errorf("the ledger has %q", got)
			}
		})
	}
}
