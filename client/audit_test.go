package client_test

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/auditrun"
)

func TestAddressesFromEnvironment(t *testing.T) {
	t.Setenv("EXONODE_ADDR", "")
	if _, err := client.New(client.Config{}); err == nil {
		t.Error("a client without addresses has no error")
	}
	t.Setenv("EXONODE_ADDR", "127.0.0.1:7482, http://127.0.0.2:7482")
	for want, cfg := range map[string]client.Config{
		"127.0.0.1:7482": {},
		"127.0.0.9:1":    {Addresses: []string{"127.0.0.9:1"}},
	} {
		c, err := client.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Addresses(); got[0] != want || len(cfg.Addresses) == 0 && len(got) != 2 {
			t.Errorf("addresses are %v, want %s first", got, want)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}

// absent is a connection to a node that never answers.
type absent struct{}

func (absent) RoundTrip(*http.Request) (*http.Response, error) { return nil, errors.New("closed") }

// TestAuditAway checks that `exonode audit run --away` doesn't wait for a node that never answers, whatever the
// caller's deadline is. Calls to other nodes keep their time.
func TestAuditAway(t *testing.T) {
	calls := map[string]func(context.Context, *client.Client, *client.Durable) error{
		"Append": func(ctx context.Context, c *client.Client, _ *client.Durable) error {
			_, err := c.Append(ctx, chain.Event{Kind: "a.b"})
			return err
		},
		"AppendBatch": func(ctx context.Context, c *client.Client, _ *client.Durable) error {
			return c.AppendBatch(ctx, []chain.Event{{Kind: "a.b"}, {Kind: "a.b"}})[1].Err
		},
		"Do": func(ctx context.Context, c *client.Client, _ *client.Durable) error {
			return c.Do(ctx, client.Action{Kind: "a.b"}, func(context.Context) (client.Outcome, error) { return client.Outcome{}, nil })
		},
		"Flush": func(ctx context.Context, _ *client.Client, d *client.Durable) error { return d.Flush(ctx) },
	}
	t.Setenv("EXONODE_ADDR", "127.0.0.1:1")
	t.Setenv(auditrun.Env, auditrun.Value(auditrun.Away, filepath.Join(t.TempDir(), "notes")))
	for address, short := range map[string]bool{"127.0.0.1:1": true, "127.0.0.1:2": false} {
		synctest.Test(t, func(t *testing.T) {
			c, err := client.New(client.Config{Addresses: []string{address}, Source: "test", Transport: absent{}})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			d := openDurable(t, c, t.TempDir(), client.DurableOptions{})
			defer d.Close()
			if _, err := d.Enqueue(chain.Event{Kind: "a.b"}); err != nil {
				t.Fatal(err)
			}
			for name, call := range calls {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				start := time.Now()
				if err := call(ctx, c, d); err == nil {
					t.Errorf("%s succeeds", name)
				}
				if took := time.Since(start); (took <= 100*time.Millisecond) != short {
					t.Errorf("%s at %s took %v", name, address, took)
				}
				cancel()
			}
		})
	}
}

// TestAuditNotes submits events that nobody receives. `exonode audit run` must learn that the callers
// know, or that the events wait in a queue.
func TestAuditNotes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "notes")
	t.Setenv(auditrun.Env, auditrun.Value(auditrun.Accept, file))
	c, err := client.New(client.Config{Addresses: []string{"127.0.0.1:1"}, RetryFor: time.Millisecond, Source: "test"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Append(t.Context(), chain.Event{Kind: "a.append"}); err == nil {
		t.Error("Append succeeds")
	}
	c.AppendBatch(t.Context(), []chain.Event{{Kind: "a.batch"}, {Kind: "bad kind"}})
	if c.Do(t.Context(), client.Action{Kind: "a.do"}, func(context.Context) (client.Outcome, error) { return client.Outcome{}, nil }) == nil {
		t.Error("Do succeeds")
	}
	d, err := c.Durable(t.TempDir(), client.DurableOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := d.Enqueue(chain.Event{Kind: "a.queue"}); err != nil {
		t.Error(err)
	}
	if _, err := d.Enqueue(chain.Event{Kind: "not valid"}); err == nil {
		t.Error("Enqueue accepts a bad kind")
	}
	if err := d.Close(); err != nil {
		t.Error(err)
	}
	notes, err := auditrun.Read(file)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]int{}
	for _, n := range notes {
		got[n.Kind] += n.Failed + n.Settled
	}
	for _, kind := range []string{"a.append", "a.batch", "bad kind", "a.do", "a.queue", "not valid"} {
		if got[kind] != 1 {
			t.Errorf("%s has %d notes, want 1", kind, got[kind])
		}
	}
}
