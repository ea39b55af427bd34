package outbound_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/network/outbound"
	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
)

// hostWith returns a Host whose name has the addresses in *ips.
func hostWith(t *testing.T, ips *[]string) *outbound.Host {
	outboundtest.Resolve(t, func(context.Context, string) ([]string, error) { return *ips, nil })
	return outbound.NewHost("ledger.test:1")
}

func wantOrder(t *testing.T, h *outbound.Host, want ...string) {
	t.Helper()
	<-time.After(time.Minute) // the last answer is old then
	got, err := h.LookUp(t.Context())
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the order is %v, want %v: %v", got, want, err)
	}
}

func TestHostOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const a, b, c, d = "127.0.0.1", "127.0.0.2", "127.0.0.3", "::1"
		ips := []string{a, b, c, a}
		h := hostWith(t, &ips)
		wantOrder(t, h, a, b, c)

		ips = []string{c, b, a} // a shuffled answer changes nothing
		wantOrder(t, h, a, b, c)

		turn := h.Turn()
		if !h.Failed(turn) || h.Failed(turn) || h.Used(turn) != a {
			t.Error("two attempts that fail together must move the host on once, and both name the first address")
		}
		wantOrder(t, h, b, c, a)

		ips = []string{a, d, c} // a new address precedes one that has failed
		wantOrder(t, h, c, d, a)
		if n := h.Servers(); n != 2 {
			t.Errorf("two addresses of one family and one of the other count as %d servers", n)
		}
	})
}

func TestHostDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const silent, refusing, working = "127.0.0.1", "127.0.0.2", "127.0.0.3"
		ips := []string{silent, refusing, working}
		h := hostWith(t, &ips)
		dial := func(ctx context.Context, _, address string) (net.Conn, error) {
			switch address {
			case silent + ":1":
				<-ctx.Done()
				return nil, ctx.Err()
			case refusing + ":1":
				return nil, syscall.ECONNREFUSED
			}
			conn, _ := net.Pipe()
			return conn, nil
		}
		began := time.Now()
		_, err := h.Dial(t.Context(), dial)
		if took := time.Since(began); err != nil || took > time.Second/2 {
			t.Errorf("after %v: %v", took, err)
		}
		wantOrder(t, h, working, silent, refusing)

		ips = []string{silent, refusing}
		wantOrder(t, h, silent, refusing)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := h.Dial(ctx, dial); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("without a working address: %v", err)
		}
	})
}
