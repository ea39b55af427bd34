//race:gate

package client_test

import (
	"fmt"
	"iter"
	"net/http"
	"net/http/httptest"
	"testing"

	"go.uber.org/goleak"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func testEvent(i int) chain.Event {
	return chain.Event{Kind: "test.event", Payload: fmt.Appendf(nil, `{"n":%d}`, i)}
}

// events yields n events with IDs.
func events(n int) iter.Seq2[chain.Event, error] {
	return func(yield func(chain.Event, error) bool) {
		for i := range n {
			e := testEvent(i)
			e.ID = fmt.Sprint("id", i)
			if !yield(e, nil) {
				return
			}
		}
	}
}

// connectTo serves a handler on a loopback port, and returns a client for it.
func connectTo(t *testing.T, handler http.Handler) (_ *client.Client, address string) {
	t.Helper()
	node := httptest.NewUnstartedServer(handler)
	node.Config.Protocols = new(http.Protocols)
	node.Config.Protocols.SetHTTP1(true)
	node.Config.Protocols.SetUnencryptedHTTP2(true)
	node.Start()
	t.Cleanup(node.Close)
	address = node.Listener.Addr().String()
	c, err := client.New(client.Config{Addresses: []string{address}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c, address
}
