package sqlbox_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/bridge/sqlbox"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

// sink acknowledges every event at once, so that a benchmark measures only the outbox.
type sink struct{ *ledger }

func (s sink) AppendBatch(_ context.Context, events []chain.Event) []client.Result {
	results := make([]client.Result, len(events))
	for i, e := range events {
		results[i] = client.Result{History: s.history, Ack: client.Ack{Key: e.Key()}}
	}
	return results
}

// BenchmarkOutbox adds events of 256 bytes, each in its own transaction, and then delivers and keeps them.
func BenchmarkOutbox(b *testing.B) {
	event := chain.Event{Kind: "bench.event", Source: "urn:bench", Payload: []byte(`"` + strings.Repeat("x", 254) + `"`)}
	for _, name := range slices.Sorted(maps.Keys(databases)) {
		b.Run(name, func(b *testing.B) {
			ctx := b.Context()
			db := prepared(b, databases[name](b))
			b.ResetTimer()
			for range b.N {
				tx, err := db.BeginTx(ctx, nil)
				must(b, err)
				_, err = sqlbox.Add(ctx, tx, event)
				must(b, err)
				must(b, tx.Commit())
			}
			sender := sqlbox.Sender{DB: db, Client: sink{newLedger()}}
			for left := b.N; left > 0; {
				n, err := sender.Deliver(ctx)
				must(b, err)
				left -= n
			}
			b.StopTimer()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "events/s")
		})
	}
}
