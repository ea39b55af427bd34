package cluster

import (
	"context"
	"errors"
	"net"
	"net/http"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/client"
)

func TestFollowerGivesUpADeadNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refuse := func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
		c, err := client.New(client.Config{
			Addresses: []string{"127.0.0.1:1", "127.0.0.1:2"}, Transport: &http.Transport{DialContext: refuse}, RetryFor: time.Minute,
		})
		if err != nil {
			t.Fatal(err)
		}
		node, err := c.On("127.0.0.1:1")
		if err != nil {
			t.Fatal(err)
		}
		go closeIfSilent(t.Context(), c, "127.0.0.1:1")
		began := time.Now()
		_, err = node.Head(t.Context())
		if took := time.Since(began); !errors.Is(err, client.ErrClosed) || took > 2*followPatience {
			t.Errorf("the read has ended after %v, with %v", took, err)
		}
	})
}
