//level:nightly

// Package bridges_test kills slogbridge and the agent while events flow.
package bridges_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/bridge/slogbridge"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/kills"
)

// children are the programs that the tests start.
var children = map[string]func(kills.Task, *client.Client) error{"slog": logEvents}

func TestMain(m *testing.M) {
	kills.Main(m, children)
}

// logEvents logs events until it is killed.
func logEvents(t kills.Task, c *client.Client) error {
	queue, err := c.Durable(t.Dir, client.DurableOptions{})
	if err != nil {
		return err
	}
	if t.Drain {
		return errors.Join(queue.Flush(context.Background()), queue.Close())
	}
	log := slog.New(slogbridge.New(queue, slog.DiscardHandler))
	for n := t.From; ; n++ {
		log.Info("event", slogbridge.Kind, kills.Kind, "n", n)
		fmt.Println(n)
	}
}

func TestKillSlog(t *testing.T) {
	t.Parallel()
	c := kills.Start(t)
	dir := t.TempDir()
	c.Children(func(task kills.Task) *exec.Cmd {
		task.Bridge, task.Dir = "slog", dir
		return kills.Command(task)
	})
	c.Check()
}

// TestKillAgent kills the agent of an application that goes on.
func TestKillAgent(t *testing.T) {
	t.Parallel()
	c := kills.Start(t)
	dir := t.TempDir()
	socket := "unix:" + filepath.Join(dir, "s")
	app, err := client.New(client.Config{Addresses: []string{socket}, Source: "urn:app"})
	if err != nil {
		t.Fatal(err)
	}
	defer app.Close()
	start := func() *exec.Cmd {
		args := []string{"relay", "--data-dir", filepath.Join(dir, "queue"), "--listen", socket, "--wait", "50ms"}
		for _, address := range c.Addrs() {
			args = append(args, "--addr", address)
		}
		cmd := exec.Command(c.Binary, args...)
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		return cmd
	}
	// The application submits one event after the other, and retries each with its ID until the agent
	// accepts it.
	type accepted struct {
		number int
		sealed bool // in the chain, and not only queued
	}
	events := make(chan accepted)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() {
		for n := 1; ctx.Err() == nil; {
			_, err := app.Append(ctx, chain.Event{ID: strconv.Itoa(n), Kind: kills.Kind, Payload: fmt.Appendf(nil, `{"n":%d}`, n)})
			if err != nil && api.CodeOf(err) != api.Queued {
				continue
			}
			select {
			case events <- accepted{n, err == nil}:
				n++
			case <-ctx.Done():
			}
		}
	}()
	next := func() (sealed bool) {
		e := <-events
		c.Accepted = append(c.Accepted, e.number)
		return e.sealed
	}
	agent := start()
	for life := range *kills.Kills {
		for range c.Life(life) {
			next()
		}
		_ = agent.Process.Kill() // while it receives an event
		_ = agent.Wait()
		agent = start()
	}
	c.Life(0)     // starts the last leader
	for !next() { // the agent delivers in order, so nothing is queued after a sealed event
	}
	_ = agent.Process.Kill()
	_ = agent.Wait()
	c.Check()
}
