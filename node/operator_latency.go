package node

import (
	"context"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/timing/latency"
)

const methodLatency = "latency"

// clusterLatency returns server.Config.Latency. Only leaders measure commits, and any member may have led, so it
// asks all of them.
func clusterLatency(o *operator, own *latency.Window) func(context.Context) map[int64]time.Duration {
	ask := serve(o.net.trans, o.id, methodLatency, func(context.Context, struct{}) (map[int64]time.Duration, error) { return own.P99(), nil })
	return func(ctx context.Context) map[int64]time.Duration {
		ctx, cancel := context.WithTimeout(ctx, askFor)
		defer cancel()
		members := o.memberList("")
		answers := make([]map[int64]time.Duration, len(members))
		var wg sync.WaitGroup
		for i, m := range members {
			wg.Go(func() { answers[i], _ = ask(ctx, m.NodeID, struct{}{}) }) // a silent member leaves a gap
		}
		wg.Wait()
		worst := make(map[int64]time.Duration)
		for _, answer := range answers {
			for slot, took := range answer {
				worst[slot] = max(worst[slot], took)
			}
		}
		return worst
	}
}
