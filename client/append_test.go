package client_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

func testEvent(i int) chain.Event {
	return chain.Event{Kind: "test.event", Payload: fmt.Appendf(nil, `{"n":%d}`, i)}
}

// appendMany appends n events concurrently, and returns their acks.
func appendMany(t *testing.T, c *client.Client, n int) []client.Ack {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	acks := make([]client.Ack, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			var err error
			if acks[i], err = c.Append(ctx, testEvent(i)); err != nil {
				t.Errorf("event %d: %v", i, err)
			}
		})
	}
	wg.Wait()
	return acks
}

// checkAcks checks that each ack names its event's own entry, and that the chain contains nothing
// else.
func checkAcks(t *testing.T, cl *cluster, acks []client.Ack) {
	t.Helper()
	if cl.size() != len(acks) {
		t.Fatalf("the chain has %d entries for %d events", cl.size(), len(acks))
	}
	seen := make(map[uint64]bool)
	for i, a := range acks {
		id, payload := cl.event(int(a.Sequence))
		if want := fmt.Sprintf(`{"n":%d}`, i); payload != want || id != a.Key.ID {
			t.Errorf("event %d (%s) was acknowledged as entry %d, which is %s %s", i, a.Key.ID, a.Sequence, id, payload)
		}
		if seen[a.Sequence] {
			t.Errorf("entry %d acknowledged two events", a.Sequence)
		}
		seen[a.Sequence] = true
	}
}

// TestAppendExactlyOnce checks that every event is in the chain once and is acknowledged with its
// own entry, whatever happens to the messages.
func TestAppendExactlyOnce(t *testing.T) {
	// Each case describes how the nodes handle the first messages.
	cases := map[string]func(n int, events []*exonodev1.Event) fault{
		"no fault": nil,
		"breaks after the commit": func(n int, _ []*exonodev1.Event) fault {
			return fault{drop: n%2 == 0 && n < 6}
		},
		"breaks before the commit": func(n int, _ []*exonodev1.Event) fault {
			return fault{lost: n < 3}
		},
		"no leader": func(n int, _ []*exonodev1.Event) fault {
			if n < 2 {
				return fault{code: api.NoLeader}
			}
			return fault{}
		},
		"unknown outcome of a message's second half": func(n int, events []*exonodev1.Event) fault {
			if n < 3 {
				return fault{code: api.UnknownOutcome, from: len(events) / 2}
			}
			return fault{}
		},
		"queue full for a message's second half": func(n int, events []*exonodev1.Event) fault {
			if n < 4 {
				return fault{code: api.QueueFull, from: len(events) / 2, retry: 50 * time.Millisecond}
			}
			return fault{}
		},
		"a malformed verdict": func(n int, _ []*exonodev1.Event) fault {
			return fault{badVerdict: n == 0}
		},
		"never answers": func(n int, _ []*exonodev1.Event) fault {
			return fault{hang: n == 0}
		},
		"answers nonsense": func(n int, _ []*exonodev1.Event) fault {
			return fault{garble: n == 0}
		},
	}
	for name, f := range cases {
		for _, spread := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, spread %v", name, spread), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					cl := three(t)
					for _, n := range cl.nodes {
						n.onMessage = f
					}
					c := cl.client(func(cfg *client.Config) { cfg.Spread = spread })
					checkAcks(t, cl, appendMany(t, c, 500))
					c.Close()
					cl.stop()
				})
			})
		}
	}
}

// TestBatchOrder checks that the events of a batch stay in order despite failures.
func TestBatchOrder(t *testing.T) {
	cases := map[string]func(n int, events []*exonodev1.Event) fault{
		"breaks":                      func(n int, _ []*exonodev1.Event) fault { return fault{lost: n == 1} },
		"refused with much in flight": func(int, []*exonodev1.Event) fault { return fault{code: api.NoLeader} },
	}
	for name, f := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := three(t)
				// Only the first node fails.
				cl.nodes[address(0)].onMessage = f
				c := cl.client(nil)
				events := make([]chain.Event, 4000)
				for i := range events {
					events[i] = testEvent(i)
				}
				events[7].ID = "seven"
				for i, r := range c.AppendBatch(t.Context(), events) {
					if r.Err != nil {
						t.Fatal(r.Err)
					}
					if r.Ack.Sequence != uint64(i) {
						t.Fatalf("event %d is entry %d", i, r.Ack.Sequence)
					}
				}
				if events[7].ID != "seven" || events[8].ID != "" {
					t.Error("the caller's events were changed")
				}
				c.Close()
				cl.stop()
			})
		})
	}
}

// TestSlowIsNotDown checks that the client doesn't give up an event after a single failure while
// others are being answered.
func TestSlowIsNotDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := newCluster(t, address(0))
		cl.nodes[address(0)].onMessage = func(n int, _ []*exonodev1.Event) fault {
			if n == 0 || n == 8 {
				return fault{code: api.NoLeader}
			}
			return fault{delay: 5 * time.Second}
		}
		c := cl.client(func(cfg *client.Config) { cfg.MaxInFlight, cfg.RetryFor = 1, 20*time.Second })
		events := make([]chain.Event, 10)
		for i := range events {
			events[i] = testEvent(i)
		}
		for i, r := range c.AppendBatch(t.Context(), events) {
			if r.Err != nil {
				t.Errorf("event %d: %v", i, r.Err)
			}
		}
		c.Close()
		cl.stop()
	})
}

// TestResendIsDuplicate checks that an event whose first answer was lost is acknowledged as a
// duplicate.
func TestResendIsDuplicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := three(t)
		cl.nodes[address(0)].onMessage = func(n int, _ []*exonodev1.Event) fault { return fault{drop: true} }
		c := cl.client(nil)
		ack, err := c.Append(t.Context(), testEvent(0))
		if err != nil || !ack.Duplicate || ack.Sequence != 0 {
			t.Errorf("ack %+v, error %v, want a duplicate", ack, err)
		}
		c.Close()
		cl.stop()
	})
}

func TestDeterminateErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := three(t)
		c := cl.client(nil)
		defer cl.stop()
		defer c.Close()
		first := testEvent(0)
		first.ID = "same"
		if _, err := c.Append(t.Context(), first); err != nil {
			t.Fatal(err)
		}
		other := testEvent(1)
		other.ID = "same"
		_, err := c.Append(t.Context(), other)
		var e *api.Error
		if !errors.As(err, &e) || e.Code != api.Conflict || !e.HasSequence || e.Sequence != 0 {
			t.Errorf("conflict: %v", err)
		}
		ack, err := c.Append(t.Context(), chain.Event{Kind: "test.denied"})
		if api.CodeOf(err) != api.GateDenied || ack.Verdict == nil || ack.Verdict.Decision != chain.Deny {
			t.Errorf("denied: %+v, %v", ack, err)
		}
		if _, err = c.Append(t.Context(), chain.Event{Kind: "Not A Kind"}); api.CodeOf(err) != api.BadField {
			t.Errorf("bad kind: %v", err)
		}
		_, err = c.Append(t.Context(), chain.Event{Kind: "a", Extensions: []chain.Extension{{Name: "x", Value: int64(1) << 40}}})
		if err == nil || !strings.Contains(err.Error(), "32 bits") {
			t.Errorf("extension: %v", err)
		}
		if cl.submitted != 4 {
			t.Errorf("%d submissions, want 4: a refused event was sent again", cl.submitted)
		}
	})
}

// TestDeadline checks that a call ends with its context, and reports whether the event may have
// been sent.
func TestDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := three(t)
		c := cl.client(nil)
		defer cl.stop()
		defer c.Close()
		for _, n := range cl.nodes {
			n.set(func(n *node) { n.down = true })
		}
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		_, err := c.Append(ctx, testEvent(0))
		var inc *client.IncompleteError
		var unreachable *client.UnreachableError
		if !errors.As(err, &inc) || inc.Sent || !errors.Is(err, context.DeadlineExceeded) || !errors.As(err, &unreachable) {
			t.Fatalf("nobody there: %v", err)
		}
		if len(unreachable.Tried) != 3 || !strings.Contains(err.Error(), "was not written") || !strings.Contains(err.Error(), "connection refused") {
			t.Errorf("text: %v", err)
		}

		n := cl.nodes[address(0)]
		n.set(func(n *node) {
			n.down = false
			n.onMessage = func(int, []*exonodev1.Event) fault { return fault{hang: true} }
		})
		ctx, cancel = context.WithTimeout(t.Context(), 8*time.Second)
		defer cancel()
		_, err = c.Append(ctx, testEvent(1))
		if !errors.As(err, &inc) || !inc.Sent {
			t.Fatalf("no answer: %v", err)
		}
		// The event was committed, so another attempt with its id returns a duplicate.
		n.set(func(n *node) { n.onMessage = nil })
		again := testEvent(1)
		again.ID = inc.Key.ID
		ack, err := c.Append(t.Context(), again)
		if err != nil || !ack.Duplicate {
			t.Errorf("again: %+v, %v", ack, err)
		}
	})
}

// TestRetryFor checks that a call without a deadline ends after RetryFor.
func TestRetryFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := three(t)
		c := cl.client(func(cfg *client.Config) { cfg.RetryFor = 20 * time.Second })
		defer cl.stop()
		defer c.Close()
		for _, n := range cl.nodes {
			n.onMessage = func(int, []*exonodev1.Event) fault { return fault{code: api.NoLeader} }
		}
		start := time.Now()
		_, err := c.Append(t.Context(), testEvent(0))
		var inc *client.IncompleteError
		if took := time.Since(start); !errors.As(err, &inc) || api.CodeOf(err) != api.NoLeader || took < 20*time.Second || took > 25*time.Second {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// TestNoLeaderIsDetermined checks that the event isn't in the chain if a node reports that it has
// no leader, and that the caller gets this reason.
func TestNoLeaderIsDetermined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := newCluster(t, address(0))
		c := cl.client(nil)
		defer cl.stop()
		defer c.Close()
		cl.nodes[address(0)].onMessage = func(int, []*exonodev1.Event) fault { return fault{code: api.NoLeader, retry: 200 * time.Millisecond} }
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		_, err := c.Append(ctx, testEvent(0))
		var inc *client.IncompleteError
		if !errors.As(err, &inc) || inc.Sent || api.CodeOf(inc.Last) != api.NoLeader {
			t.Errorf("got %v", err)
		}
	})
}

// TestDeadlineKeepsRefusal checks that a deadline doesn't fall within a retry, wherever it lies between two attempts.
func TestDeadlineKeepsRefusal(t *testing.T) {
	for timeout := 3 * time.Second; timeout < 5*time.Second; timeout += 130 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			cl := newCluster(t, address(0))
			c := cl.client(nil)
			defer cl.stop()
			defer c.Close()
			cl.nodes[address(0)].onMessage = func(int, []*exonodev1.Event) fault {
				return fault{code: api.NoLeader, delay: 250 * time.Millisecond}
			}
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			_, err := c.Append(ctx, testEvent(0))
			if inc, ok := errors.AsType[*client.IncompleteError](err); !ok || inc.Sent || api.CodeOf(inc.Last) != api.NoLeader {
				t.Errorf("after %v: %v", timeout, err)
			}
		})
	}
}

// TestUnknownOutcome checks that the error gives the last failure's reason, but not that attempt's
// outcome.
func TestUnknownOutcome(t *testing.T) {
	last := &api.Error{Code: api.NotReady, Message: "waiting for 3 nodes; the event was not written"}
	err := &client.IncompleteError{Key: chain.Key{Source: "urn:s", ID: "1"}, Sent: true, Last: last, Cause: context.DeadlineExceeded}
	if text := err.Error(); !strings.HasSuffix(text, "; last failure: not_ready: waiting for 3 nodes)") {
		t.Error(text)
	}
}

// TestSilentNode checks that a short RetryFor also ends a call whose event is at a silent node,
// after each address had its share of the time.
func TestSilentNode(t *testing.T) {
	for _, n := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			cl := newCluster(t, []string{address(0), address(1), address(2)}[:n]...)
			c := cl.client(func(cfg *client.Config) { cfg.RetryFor = 3 * time.Second })
			defer cl.stop()
			defer c.Close()
			var asked atomic.Int32
			for _, n := range cl.nodes {
				n.onMessage = func(int, []*exonodev1.Event) fault { asked.Add(1); return fault{hang: true} }
			}
			start := time.Now()
			_, err := c.Append(t.Context(), testEvent(0))
			var inc *client.IncompleteError
			if took := time.Since(start); !errors.As(err, &inc) || !inc.Sent || !strings.HasPrefix(err.Error(), "it is unknown whether event ") || took > 5*time.Second || int(asked.Load()) < n {
				t.Errorf("after %v and %d nodes: %v", took, asked.Load(), err)
			}
		})
	}
}

// TestQueueFullHint checks that the client waits as long as the node asks, and sends nothing in the
// meantime.
func TestQueueFullHint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := newCluster(t, address(0))
		var at []time.Time
		cl.nodes[address(0)].onMessage = func(n int, _ []*exonodev1.Event) fault {
			at = append(at, time.Now())
			if n == 0 {
				return fault{code: api.QueueFull, retry: 4 * time.Second}
			}
			return fault{}
		}
		c := cl.client(nil)
		if _, err := c.Append(t.Context(), testEvent(0)); err != nil {
			t.Fatal(err)
		}
		c.Close()
		cl.stop()
		if len(at) != 2 || at[1].Sub(at[0]) < 4*time.Second {
			t.Errorf("sent at %v", at)
		}
	})
}

// TestRefusedStream checks that an unauthorized caller gets the error at once.
func TestRefusedStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := three(t)
		for _, n := range cl.nodes {
			n.onMessage = func(int, []*exonodev1.Event) fault {
				return fault{refuse: &api.Error{Code: api.Unauthorized, Message: "who are you?"}}
			}
		}
		c := cl.client(nil)
		start := time.Now()
		_, err := c.Append(t.Context(), testEvent(0))
		if api.CodeOf(err) != api.Unauthorized || time.Since(start) > time.Second {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
		c.Close()
		cl.stop()
	})
}

// TestRevoked checks that a refused caller learns that nothing was written, unless an earlier
// attempt may have written the event.
func TestRevoked(t *testing.T) {
	revoked := &api.Error{Code: api.Unauthorized, Reason: api.CredentialUnknown, Message: "the token is unknown or revoked"}
	for _, test := range []struct {
		name    string
		earlier []fault
		now     fault
		sent    bool
	}{
		{name: "at once", now: fault{refuse: revoked}},
		{name: "after a refusal", earlier: []fault{{code: api.NoLeader}}, now: fault{refuse: revoked}},
		{name: "after a loss", earlier: []fault{{drop: true}}, now: fault{refuse: revoked}, sent: true},
		{name: "one event, after a loss", earlier: []fault{{drop: true}}, now: fault{code: api.Unauthorized}, sent: true},
		{name: "one event, after an open answer", earlier: []fault{{code: api.UnknownOutcome}}, now: fault{code: api.Unauthorized}, sent: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cl := three(t)
				var tries atomic.Int32
				for _, n := range cl.nodes {
					n.onMessage = func(int, []*exonodev1.Event) fault {
						if n := int(tries.Add(1)); n <= len(test.earlier) {
							return test.earlier[n-1]
						}
						return test.now
					}
				}
				_, err := cl.client(nil).Append(t.Context(), testEvent(0))
				var incomplete *client.IncompleteError
				if !errors.As(err, &incomplete) || incomplete.Sent != test.sent || api.CodeOf(err) != api.Unauthorized || int(tries.Load()) != len(test.earlier)+1 {
					t.Errorf("after %d tries: %+v: %v", tries.Load(), incomplete, err)
				}
			})
		})
	}
}

// TestTokenRunsOut checks that a stream whose token expires is followed by one with the next token,
// and that events wait for it.
func TestTokenRunsOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := newCluster(t, address(0))
		n := cl.nodes[address(0)]
		n.onMessage = func(message int, _ []*exonodev1.Event) fault {
			if message == 1 {
				return fault{refuse: &api.Error{Code: api.Unauthorized, Reason: api.CredentialExpired, Message: "the token has expired"}}
			}
			return fault{}
		}
		var tokens atomic.Int32
		c := cl.client(func(cfg *client.Config) {
			cfg.Token = func(context.Context) (string, error) { return fmt.Sprint("token", tokens.Add(1)), nil }
		})
		for i := range 3 {
			if _, err := c.Append(t.Context(), testEvent(i)); err != nil {
				t.Errorf("event %d: %v", i, err)
			}
		}
		if tokens.Load() != 6 || cl.size() != 3 { // an empty batch and an empty stream precede each stream
			t.Errorf("%d tokens, %d entries", tokens.Load(), cl.size())
		}
	})
}

func TestToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := newCluster(t, address(0))
		c := cl.client(func(cfg *client.Config) {
			cfg.Token = func(context.Context) (string, error) { return "secret", nil }
		})
		if _, err := c.Append(t.Context(), testEvent(0)); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Get(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		c.Close()
		cl.stop()
		for _, h := range cl.nodes[address(0)].headers {
			if got := h.Get("Authorization"); got != "Bearer secret" {
				t.Errorf("Authorization: %q", got)
			}
		}

		cl = newCluster(t, address(0))
		c = cl.client(func(cfg *client.Config) {
			cfg.Token = func(context.Context) (string, error) { return "", errors.New("no token today") }
		})
		_, err := c.Append(t.Context(), testEvent(0))
		if api.CodeOf(err) != api.Unauthorized || !strings.Contains(err.Error(), "no token today") {
			t.Errorf("append without a token: %v", err)
		}
		c.Close()
		cl.stop()
	})
}

// TestClose checks that calls in progress and later calls fail, and that no goroutine is left.
func TestClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := three(t)
		for _, n := range cl.nodes {
			n.onMessage = func(int, []*exonodev1.Event) fault { return fault{hang: true} }
		}
		c := cl.client(nil)
		done := make(chan error)
		go func() {
			_, err := c.Append(t.Context(), testEvent(0))
			done <- err
		}()
		synctest.Wait()
		c.Close()
		var inc *client.IncompleteError
		if err := <-done; !errors.Is(err, client.ErrClosed) || !errors.As(err, &inc) || !inc.Sent {
			t.Errorf("under way: %v", err)
		}
		if _, err := c.Append(t.Context(), testEvent(1)); !errors.Is(err, client.ErrClosed) {
			t.Errorf("append after Close: %v", err)
		}
		for range 100 { // whatever the order of the goroutines
			if _, err := c.Get(t.Context(), 0); !errors.Is(err, client.ErrClosed) {
				t.Errorf("get after Close: %v", err)
				break
			}
		}
		c.Close()
		cl.stop()
	})
}

func TestVerifyAcks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := newCluster(t, address(0))
		c := cl.client(func(cfg *client.Config) { cfg.VerifyAcks = true })
		defer cl.stop()
		defer c.Close()
		ev := testEvent(0)
		ev.Extensions = []chain.Extension{{Name: "a", Value: "b"}, {Name: "n", Value: int64(-3)}}
		if _, err := c.Append(t.Context(), ev); err != nil {
			t.Fatal(err)
		}
		// Now the node commits something else.
		cl.nodes[address(0)].onMessage = func(_ int, events []*exonodev1.Event) fault {
			events[0].Subject = "forged"
			return fault{}
		}
		_, err := c.Append(t.Context(), testEvent(1))
		var v *client.VerifyError
		if !errors.As(err, &v) || !strings.Contains(v.Problem, "subject") {
			t.Errorf("forged: %v", err)
		}
		cl.nodes[address(0)].onMessage = func(int, []*exonodev1.Event) fault { return fault{wrongHash: true} }
		if _, err = c.Append(t.Context(), testEvent(2)); !errors.As(err, &v) || !strings.Contains(v.Problem, "acknowledged with") {
			t.Errorf("wrong hash: %v", err)
		}
	})
}

// TestVerifyAcksSigned checks that the client notices if somebody removes or replaces a signature
// on the way, even if the node reports a duplicate. An earlier submission with another salt may
// have had another signature.
func TestVerifyAcksSigned(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	synctest.Test(t, func(t *testing.T) {
		cl := newCluster(t, address(0))
		c := cl.client(func(cfg *client.Config) { cfg.VerifyAcks = true })
		defer cl.stop()
		defer c.Close()
		signed := func(i int) chain.Event {
			ev := testEvent(i)
			if err := c.Sign(t.Context(), &ev, key); err != nil {
				t.Fatal(err)
			}
			return ev
		}
		for range 2 {
			if _, err := c.Append(t.Context(), signed(0)); err != nil {
				t.Error(err)
			}
		}
		for i, test := range []struct {
			forge func(*exonodev1.Event)
			want  string
		}{
			{func(e *exonodev1.Event) { e.ClientKeyId, e.ClientSignature = "", nil }, "client key"},
			{func(e *exonodev1.Event) { e.ClientSignature[0] ^= 1 }, "client signature"},
		} {
			cl.nodes[address(0)].onMessage = func(_ int, events []*exonodev1.Event) fault {
				test.forge(events[0])
				return fault{}
			}
			ev := signed(i + 1)
			for range 2 {
				_, err := c.Append(t.Context(), ev)
				if v := new(client.VerifyError); !errors.As(err, &v) || !strings.Contains(v.Problem, test.want) {
					t.Errorf("%v, want a %s", err, test.want)
				}
			}
		}
	})
}

func TestConfig(t *testing.T) {
	for _, addresses := range [][]string{nil, {""}, {"localhost"}, {"ftp://a:1"}, {"http://a:1/path"}, {"http://user@a:1"}, {"::1"}, {"a:65536"}} {
		c, err := client.New(client.Config{Addresses: addresses})
		if err == nil {
			t.Errorf("%q: no error", addresses)
			c.Close()
		} else if len(addresses) > 0 && !errors.Is(err, client.ErrAddress) {
			t.Errorf("%q: %v", addresses, err)
		}
	}
	c, err := client.New(client.Config{Addresses: []string{"a:1", "http://a:1/", "https://b", "[::1]:7"}, Transport: http.DefaultTransport})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got := fmt.Sprint(c.Addresses()); got != "[a:1 b:443 [::1]:7]" {
		t.Errorf("addresses: %s", got)
	}
}

func TestConfigQuotesNoPassword(t *testing.T) {
	for _, address := range []string{
		"ann:s3cret@a:1", "https://ann:s3cret@a", "ftp://ann:s3cret@a:1", "http://ann:s3cret/%zz@a:1", "s3cret@a", "ann:s3cret,s3cret@a:1",
	} {
		t.Setenv("EXONODE_ADDR", address)
		_, err := client.New(client.Config{})
		if !errors.Is(err, client.ErrAddress) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: %v", address, err)
		}
	}
	c, err := client.New(client.Config{Addresses: []string{"unix:/run/exonode@1.sock"}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.On("ann:s3cret@a"); err == nil || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("On: %v", err)
	}
}
