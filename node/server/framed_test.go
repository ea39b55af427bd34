package server_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"google.golang.org/protobuf/proto"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/api/framed"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// upgraded is a client's end of a framed stream. It sends no heartbeats by itself.
type upgraded struct {
	*framed.Conn
	t   *testing.T
	raw net.Conn
}

func upgrade(t *testing.T, l pipes, token string) upgraded {
	t.Helper()
	raw := l.dial()
	fmt.Fprintf(raw, "POST /v1/append HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: exonode-append/2\r\nAuthorization: Bearer %s\r\n\r\n", token)
	in := bufio.NewReader(raw)
	if got := status(t, in); got != http.StatusSwitchingProtocols {
		t.Fatalf("status %d", got)
	}
	u := upgraded{framed.New(raw, in, framed.Patience), t, raw}
	t.Cleanup(u.Close)
	return u
}

func encoded(events ...*exonodev1.Event) []byte {
	payload, _ := proto.Marshal(&exonodev1.AppendStreamRequest{Events: events})
	return payload
}

func (u upgraded) send(i int) {
	u.t.Helper()
	if err := u.Send(framed.Message, encoded(event(i))); err != nil {
		u.t.Fatal(err)
	}
}

// expect reads a frame of a kind, and returns its payload.
func (u upgraded) expect(want framed.Kind) []byte {
	u.t.Helper()
	kind, payload, err := u.Receive(1<<20, nil)
	if err != nil || kind != want {
		u.t.Fatalf("got kind %d with %q, %v; want kind %d", kind, payload, err, want)
	}
	return payload
}

func (u upgraded) sealed() {
	u.t.Helper()
	if acks, err := framed.ReadAcks(nil, u.expect(framed.Message)); err != nil || len(acks) != 1 || acks[0].Err != nil {
		u.t.Fatalf("got %v, %v; want one acknowledgement", acks, err)
	}
}

func (u upgraded) ends(code api.Code) {
	u.t.Helper()
	detail := new(exonodev1.ErrorDetail)
	if proto.Unmarshal(u.expect(framed.End), detail) != nil || detail.GetCode() != string(code) {
		u.t.Errorf("ended with %v, want %s", detail, code)
	}
	u.Close()
}

// TestFramedCallers checks that only submitters can append, under their own names, and only until their token
// is revoked.
func TestFramedCallers(t *testing.T) {
	g, node := new(guard), servertest.New()
	var callers []string
	node.SetHooks(servertest.Hooks{Submit: func(c nodeapi.Caller, _ []chain.Event) error {
		callers = append(callers, c.Principal)
		return nil
	}})
	inBubble(t, func(c *server.Config) { c.Access, c.Node = g, node }, func(t *testing.T, l pipes) {
		refused := []string{"", "expired", "reader", "operator"}
		for _, who := range refused {
			upgrade(t, l, who).ends(api.Unauthorized)
		}
		if len(g.refused) != len(refused) {
			t.Errorf("recorded refusals: %q", g.refused)
		}
		u := upgrade(t, l, "submitter")
		u.send(1)
		u.sealed()
		g.mu.Lock()
		g.revoked = "submitter"
		g.mu.Unlock()
		u.send(2)
		u.ends(api.Unauthorized)
		if fmt.Sprint(callers) != "[submitter]" {
			t.Errorf("the node got events of %q", callers)
		}
	})
}

// TestFramedBadFrames checks that a bad frame ends a stream with its cause, after earlier events were answered.
func TestFramedBadFrames(t *testing.T) {
	many := encoded(make([]*exonodev1.Event, 4097)...)
	inBubble(t, func(c *server.Config) { c.MaxRequest = 10_000 }, func(t *testing.T, l pipes) {
		for frame, code := range map[string]api.Code{
			"\x01\x00\x00\x27\x11":                api.TooLarge,
			"\x01\xff\xff\xff\xff":                api.TooLarge,
			"\x01\x00\x00\x20\x02" + string(many): api.TooLarge,
			"\x01\x00\x00\x00\x01\xff":            api.Malformed,
			"\x00\x00\x00\x00\x01":                api.Malformed,
			"GET / HTTP/1.1\r\nHost: x\r\n\r\n":   api.Malformed,
		} {
			u := upgrade(t, l, "")
			u.send(1)
			if _, err := io.WriteString(u.raw, frame); err != nil {
				t.Fatal(err)
			}
			u.sealed()
			u.ends(code)
		}
	})
}

// TestFramedSilence checks that heartbeats keep an idle stream open, and that the node drops a silent client.
func TestFramedSilence(t *testing.T) {
	inBubble(t, nil, func(t *testing.T, l pipes) {
		idle := upgrade(t, l, "")
		go idle.KeepAlive()
		time.AfterFunc(10*time.Minute, func() { _ = idle.Send(framed.Message, encoded(event(1))) })
		idle.sealed()
		idle.Close()

		silent, began := upgrade(t, l, ""), time.Now()
		silent.ends(api.Canceled)
		if took := time.Since(began); took != framed.NodePatience {
			t.Errorf("dropped after %v", took)
		}
	})
}

// TestFramedEndInMetrics checks that only a client that leaves events unanswered counts as canceled.
func TestFramedEndInMetrics(t *testing.T) {
	registry, node := prometheus.NewRegistry(), servertest.New()
	inBubble(t, func(c *server.Config) { c.Registry, c.Node = registry, node }, func(t *testing.T, l pipes) {
		for range 2 {
			u := upgrade(t, l, "")
			u.send(1)
			u.sealed()
			u.Close()
		}
		node.SetHooks(servertest.Hooks{Hold: make(chan struct{})})
		u := upgrade(t, l, "")
		u.send(2)
		u.Close()
		synctest.Wait()
		metrics := httptest.NewRecorder()
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(metrics, httptest.NewRequest(http.MethodGet, "/", nil))
		for code, n := range map[string]int{"ok": 2, "canceled": 1} {
			if want := regexp.MustCompile(fmt.Sprintf(`requests_total{code=%q.*AppendStream"} %d\n`, code, n)); !want.Match(metrics.Body.Bytes()) {
				t.Errorf("no metric matches %s", want)
			}
		}
	})
}

// TestFramedShutdown checks that a stopping server answers submitted events, and that a client which reads
// nothing can't keep it from stopping.
func TestFramedShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, node, hold := make(pipes), servertest.New(), make(chan struct{})
		node.SetHooks(servertest.Hooks{Hold: hold})
		s, err := server.New(server.Config{Node: node, Listener: l})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- s.Run(ctx) }()
		u := upgrade(t, l, "")
		upgrade(t, l, "")
		u.send(1)
		synctest.Wait()
		began := time.Now()
		stop()
		time.AfterFunc(time.Second, func() { close(hold) })
		u.sealed()
		u.ends(api.NotReady)
		if err := <-done; err != nil || time.Since(began) > 5*time.Second {
			t.Errorf("Run returned %v after %v", err, time.Since(began))
		}
	})
}

func TestFramedNeedsUpgrade(t *testing.T) {
	res, text := start(t, nil).do(t, http.MethodPost, framed.Path, nil, nil)
	if res.StatusCode != http.StatusBadRequest || !strings.Contains(text, "/v1/events") {
		t.Errorf("%s: %s", res.Status, text)
	}
}
