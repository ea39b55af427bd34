package sqlbox_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/bridge/sqlbox"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

// ledger is one history in memory. TestTakeover uses real ones.
type ledger struct {
	history api.History
	ids     []string // by sequence
	shared  uint64   // with all earlier epochs
	erased  string
}

func (l *ledger) AppendBatch(_ context.Context, events []chain.Event) []client.Result {
	results := make([]client.Result, len(events))
	for i, e := range events {
		at := slices.Index(l.ids, e.ID)
		r := client.Result{History: l.history, Ack: client.Ack{Key: e.Key(), Duplicate: at >= 0}}
		switch {
		case e.ID == l.erased:
			r.Err = &api.Error{Code: api.NotComparable, Reason: api.EventErased}
		case len(e.Causes) > 0 && e.Causes[0] >= uint64(len(l.ids)):
			r.Err = &api.Error{Code: api.BadField, Field: "causes"}
		case at < 0:
			at = len(l.ids)
			l.ids = append(l.ids, e.ID)
		}
		r.Ack.Sequence = uint64(max(at, 0))
		results[i] = r
	}
	return results
}

func (l *ledger) Continues(_ context.Context, p client.Position) (client.Head, error) {
	if p.Next > l.shared {
		return client.Head{}, &api.Error{Code: api.Precondition, Sequence: l.shared, HasSequence: true}
	}
	return client.Head{Chain: l.history.Chain, Epoch: l.history.Epoch}, nil
}

func (*ledger) On(string) (client.Reader, error) { return client.Reader{}, errors.ErrUnsupported }

func caused(id string, cause uint64) chain.Event {
	e := event(id)
	e.Causes = []uint64{cause}
	return e
}

func TestSendingAgain(t *testing.T) {
	for name, database := range databases {
		t.Run(name, func(t *testing.T) {
			db := prepared(t, database(t))
			deliver := func(s sqlbox.Sender) (report client.Restored) {
				t.Helper()
				s.DB = db
				s.Restored = func(r client.Restored) { report = r }
				_, err := s.Deliver(t.Context())
				must(t, err)
				return report
			}
			first := &ledger{history: api.History{Chain: chain.ID{1}, Epoch: 10}}
			add(t, db, 1, true, event("a"), caused("b", 0), caused("stale", 1), event("erased"))
			deliver(sqlbox.Sender{Client: first})
			_, err := db.Exec("UPDATE exonode_outbox_kept SET delivered_at = delivered_at - 86400000")
			must(t, err)

			other := &ledger{history: api.History{Chain: chain.ID{2}, Epoch: 11}}
			deliver(sqlbox.Sender{Client: other})
			if len(other.ids) > 0 {
				t.Errorf("another ledger got %v", other.ids)
			}

			add(t, db, 2, true, caused("waiting", 1), event("c"))
			second := &ledger{history: api.History{Chain: chain.ID{1}, Epoch: 11}, ids: []string{"a"}, shared: 1, erased: "erased"}
			report := deliver(sqlbox.Sender{Client: second})
			if got := strings.Join(second.ids, " "); got != "a b c" || report != (client.Restored{History: second.history, Events: 1, SetAside: 2}) {
				t.Errorf("the ledger has %q, and the report is %+v", got, report)
			}
			if n := count(t, db, "exonode_outbox WHERE refused LIKE '%cause%'"); n != 2 {
				t.Errorf("%d events are set aside, want 2", n)
			}

			for _, bound := range []struct {
				sender sqlbox.Sender
				want   int
			}{{sqlbox.Sender{}, 2}, {sqlbox.Sender{KeepBytes: 250}, 1}, {sqlbox.Sender{Keep: -1}, 0}} {
				bound.sender.Client = second
				deliver(bound.sender)
				if n := count(t, db, "exonode_outbox_kept"); n != bound.want {
					t.Errorf("%d events are kept, want %d", n, bound.want)
				}
			}
		})
	}
}
