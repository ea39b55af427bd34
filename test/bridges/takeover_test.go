//go:build unix

package bridges_test

import (
	"context"
	"log"
	"log/slog"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/bridge/relay"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/kills"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/takeover"
)

func init() {
	children["durable"] = acceptInQueue
	children["relay"] = acceptInRelay
}

func acceptInQueue(t kills.Task, c *client.Client) error {
	queue, err := c.Durable(t.Dir, client.DurableOptions{})
	if err != nil {
		return err
	}
	return takeover.Accept(func(ev chain.Event) error {
		_, err := queue.Enqueue(ev)
		return err
	})
}

func acceptInRelay(t kills.Task, c *client.Client) error {
	socket := "unix:" + filepath.Join(t.Dir, "s")
	listener, err := relay.Listen(socket)
	if err != nil {
		return err
	}
	cfg := relay.Config{Client: c, Dir: filepath.Join(t.Dir, "queue"), Listener: listener, Wait: 2 * time.Second, Log: slog.Default()}
	go func() { log.Fatal(relay.Run(context.Background(), cfg)) }()
	app, err := client.New(client.Config{Addresses: []string{socket}, Source: "urn:app"})
	if err != nil {
		return err
	}
	return takeover.Accept(func(ev chain.Event) error {
		if _, err := app.Append(context.Background(), ev); api.CodeOf(err) != api.Queued {
			return err
		}
		return nil
	})
}

func TestTakeover(t *testing.T) {
	level.Nightly(t, "takeovers")
	for _, name := range []string{"durable", "relay"} {
		t.Run(name, func(t *testing.T) {
			takeover.Trials(t, func(*testing.T) takeover.Sender {
				return func(task kills.Task) *exec.Cmd {
					task.Bridge = name
					return kills.Command(task)
				}
			})
		})
	}
}
