// Package relay lets the programs of a host submit events while the cluster is unreachable. It serves a
// node's API for writing events on a Unix socket, stores each event in a queue on disk, and delivers
// them in order. `exonode relay` runs it; it's for programs in any language.
//
// While the cluster answers, a program gets the same response as from a node: the event's entry, or
// why it was refused. If no answer comes in time, the response is api.Queued, with status 202 in plain
// HTTP: the event is on disk and will be delivered, but isn't in the chain. If the cluster refuses it
// later, it is in the queue's dead.jsonl, and an outbox.skip entry records that.
package relay

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/http"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/exonode/v1/exonodev1connect"
	"github.com/exonode/exonode/api/framed"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
)

// Config configures a relay.
type Config struct {
	// Client delivers the events. All programs that use the socket act as its principal.
	Client *client.Client
	// Dir is the directory of the queue. MaxBytes limits its size; 0 is 256 MiB.
	Dir      string
	MaxBytes int64
	// Keep and KeepBytes bound the delivered events that are kept, as in client.DurableOptions.
	Keep      time.Duration
	KeepBytes int64
	// Listener is the socket; see Listen. Run closes it.
	Listener net.Listener
	// Wait is how long a program waits for the cluster's answer before its event counts as queued.
	Wait time.Duration
	// Log can be nil.
	Log *slog.Logger
}

// Run serves until ctx ends, and then returns nil. Events that are still queued are delivered by the
// next Run with the same directory.
func Run(ctx context.Context, cfg Config) error {
	defer cfg.Listener.Close() // has no effect if the server has closed it
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	inbox := &inbox{wait: cfg.Wait, log: cfg.Log, waiting: make(map[chain.Key][]chan nodeapi.Ack)}
	queue, err := cfg.Client.Durable(cfg.Dir, client.DurableOptions{
		MaxBytes: cfg.MaxBytes, Keep: cfg.Keep, KeepBytes: cfg.KeepBytes, Delivered: inbox.delivered, Refused: inbox.refused,
	})
	if err != nil {
		return fmt.Errorf("relay: %w", err)
	}
	defer queue.Close()
	inbox.queue = queue
	s, err := server.New(server.Config{Node: inbox, Listener: cfg.Listener, Connections: math.MaxInt32, Wrap: writesOnly, Log: cfg.Log})
	if err == nil {
		cfg.Log.Info("accepting events", "socket", cfg.Listener.Addr().String(), "data", cfg.Dir, "queued", queue.Len())
		err = s.Run(ctx)
	}
	if err != nil {
		return fmt.Errorf("relay: %w", err)
	}
	return nil
}

// writesOnly refuses requests that need a node.
func writesOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/events", "/livez", framed.Path,
			exonodev1connect.LedgerServiceAppendProcedure, exonodev1connect.LedgerServiceAppendBatchProcedure, exonodev1connect.LedgerServiceAppendStreamProcedure:
			next.ServeHTTP(w, r)
		default:
			server.Refuse(w, r, &api.Error{
				Code: api.Unimplemented, Message: "this is a relay (`exonode relay`), which only accepts events; it can't answer " + r.URL.Path,
				Hint: "use the address of a node",
			})
		}
	})
}
