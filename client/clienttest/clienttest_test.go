//level:full
//race:nightly

package clienttest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

func sell(c *client.Client) error {
	_, err := c.Append(context.Background(), chain.Event{Kind: "shop.sell", Payload: []byte(`{"item":"tea"}`)})
	return err
}

func TestNode(t *testing.T) {
	t.Parallel()
	for i := range 4 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			began := time.Now()
			n := Start(t)
			t.Logf("ready after %v", time.Since(began).Round(time.Millisecond))
			for range i {
				if err := sell(n.Client()); err != nil {
					t.Fatal(err)
				}
			}
			if got := n.Entries("shop.sell"); len(got) != i {
				t.Errorf("%d entries, want %d", len(got), i)
			}
			n.Register("shop.close")
			closes := client.Action{Kind: "shop.close"}
			if err := n.Client().Do(t.Context(), closes, func(context.Context) (client.Outcome, error) {
				return client.Outcome{Payload: []byte("{}")}, nil
			}); err != nil {
				t.Error(err)
			}
			n.Refuse("shop.sell")
			if err := sell(n.Client()); api.CodeOf(err) != api.GateDenied {
				t.Errorf("a refused event gets %v", err)
			}
			n.Refuse()
			err := n.Client().Do(t.Context(), closes, func(context.Context) (client.Outcome, error) {
				t.Error("a refused action ran")
				return client.Outcome{}, nil
			})
			if err == nil {
				t.Error("a refused action has no error")
			}
			n.Accept()
			n.Stop()
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			defer cancel()
			if _, err := n.Client().Append(ctx, chain.Event{Kind: "shop.sell"}); err == nil {
				t.Error("a stopped node answers")
			}
			n.Restart()
			if err := sell(n.Client()); err != nil {
				t.Error(err)
			}
			if got := n.Entries(""); len(got) < i+1 {
				t.Errorf("%d entries after a restart, want %d", len(got), i+1)
			}
		})
	}
}

// TestRefused runs operations that change state before and after their event, and with another event.
func TestRefused(t *testing.T) {
	n := Start(t)
	sold := 0
	sellsFirst := func() {
		if sell(n.Client()) == nil {
			sold++
		}
	}
	for _, c := range []struct {
		name  string
		op    func()
		kinds []string
		fails bool
	}{
		{"recorded first", sellsFirst, []string{"shop.sell"}, false},
		{"recorded afterwards", func() { sold++; _ = sell(n.Client()) }, []string{"shop.sell"}, true},
		{"another kind", sellsFirst, []string{"shop.close"}, true},
		{"everything is refused", sellsFirst, nil, false},
	} {
		f := &failing{TB: t}
		Refused(f, n, func() int { return sold }, c.op, c.kinds...)
		if f.failed != c.fails {
			t.Errorf("%s: failed is %v", c.name, f.failed)
		}
		if err := sell(n.Client()); err != nil {
			t.Errorf("%s: an event is refused afterwards: %v", c.name, err)
		}
	}
}

// TestNothingRemains looks for the port and the directory after a test.
func TestNothingRemains(t *testing.T) {
	var addr, dir string
	t.Run("inner", func(t *testing.T) {
		n := Start(t)
		addr, dir = n.Addr(), t.TempDir()
	})
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the directory remains: %v", err)
	}
}

// failing is a test that notes whether it failed.
type failing struct {
	testing.TB
	failed bool
}

func (f *failing) Error(...any)          { f.failed = true }
func (f *failing) Errorf(string, ...any) { f.failed = true }

func TestRecorded(t *testing.T) {
	t.Parallel()
	defer func(d time.Duration) { deliverFor = d }(deliverFor)
	n := Start(t)
	stock := map[string]int{}
	state := func() string { return fmt.Sprint(stock) }
	record := func() {
		if err := sell(n.Client()); err != nil {
			t.Error(err)
		}
	}
	for _, c := range []struct {
		name  string
		op    func()
		kinds []string
		fails bool
	}{
		{"nothing changes", func() {}, nil, false},
		{"only recorded", record, nil, false},
		{"recorded", func() { stock["a"]++; record() }, nil, false},
		{"recorded later", func() { stock["a"]++; time.AfterFunc(10*time.Millisecond, record) }, nil, false},
		{"right kind", func() { stock["a"]++; record() }, []string{"shop.buy", "shop.sell"}, false},
		{"wrong kind", func() { stock["a"]++; record() }, []string{"shop.buy"}, true},
		{"not recorded", func() { stock["a"]++ }, nil, true},
		{"away", func() { n.Stop(); stock["a"]++ }, nil, true},
	} {
		deliverFor = time.Minute
		if c.fails { // it waits until the end
			deliverFor = 100 * time.Millisecond
		}
		f := &failing{TB: t}
		Recorded(f, n.Client(), state, c.op, c.kinds...)
		if f.failed != c.fails {
			t.Errorf("%s: failed is %v", c.name, f.failed)
		}
	}
}
