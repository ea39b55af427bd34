package bridges_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/bridge/relay"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

// BenchmarkDurable enqueues events of 256 bytes, until a real node has them all.
func BenchmarkDurable(b *testing.B) {
	withCallers(b, func(b *testing.B, c *client.Client, callers int) {
		queue, err := c.Durable(b.TempDir(), client.DurableOptions{})
		if err != nil {
			b.Fatal(err)
		}
		defer queue.Close()
		share(b, callers, func(ev chain.Event) error {
			_, err := queue.Enqueue(ev)
			return err
		})
		if err := queue.Flush(b.Context()); err != nil {
			b.Fatal(err)
		}
		b.StopTimer()
	})
}

// BenchmarkRelay is the same through a relay, whose callers wait for the node's answers.
func BenchmarkRelay(b *testing.B) {
	withCallers(b, func(b *testing.B, c *client.Client, callers int) {
		dir := b.TempDir()
		socket := "unix:" + filepath.Join(dir, "s")
		listener, err := relay.Listen(socket)
		if err != nil {
			b.Fatal(err)
		}
		ctx, stop := context.WithCancel(b.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() {
			if err := relay.Run(ctx, relay.Config{Client: c, Dir: filepath.Join(dir, "queue"), Listener: listener, Wait: time.Minute}); err != nil {
				b.Error(err)
			}
		})
		app := processes.Client(b, client.Config{Addresses: []string{socket}, Source: "urn:app"})
		defer app.Close()
		share(b, callers, func(ev chain.Event) error {
			_, err := app.Append(ctx, ev)
			return err
		})
		b.StopTimer()
	})
}

func withCallers(b *testing.B, run func(b *testing.B, c *client.Client, callers int)) {
	node := processes.Start(b, lab.Config{Nodes: 1})
	c := processes.Client(b, client.Config{Addresses: node.Addrs(), Source: "urn:bench"})
	for _, callers := range []int{1, 64} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			run(b, c, callers)
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "events/s")
		})
	}
}

// share lets callers add b.N events.
func share(b *testing.B, callers int, add func(chain.Event) error) {
	event := chain.Event{Kind: "bench.event", Payload: []byte(`"` + strings.Repeat("x", 254) + `"`)}
	var left atomic.Int64
	left.Store(int64(b.N))
	b.ResetTimer()
	var all sync.WaitGroup
	for range callers {
		all.Go(func() {
			for left.Add(-1) >= 0 {
				if err := add(event); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}
