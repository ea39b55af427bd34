//level:full

package outbound_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/network/outbound"
	"github.com/exonode/exonode/internal/network/outbound/outboundtest"
)

// answer waits for the duration in the path. Below /body, it sends the headers first.
func answer(w http.ResponseWriter, r *http.Request) {
	path, early := strings.CutPrefix(r.URL.Path, "/body")
	if early {
		w.(http.Flusher).Flush()
	}
	delay, _ := time.ParseDuration(path[1:])
	select {
	case <-time.After(delay):
		_, _ = io.WriteString(w, "done")
	case <-r.Context().Done():
		panic(http.ErrAbortHandler) // or the answer would look complete
	}
}

type caller struct {
	*outboundtest.Server
	t      *testing.T
	client *http.Client
}

// newCaller returns a caller with several idle connections, or one for HTTP/2.
func newCaller(t *testing.T, p outboundtest.Protocol, configure ...func(*http.Transport)) caller {
	transport := outbound.New(func(s *http.Transport) {
		s.TLSClientConfig = &tls.Config{RootCAs: outboundtest.Roots()}
		s.MaxIdleConnsPerHost = 64
		for _, f := range configure {
			f(s)
		}
	})
	c := caller{outboundtest.Serve(t, p, http.HandlerFunc(answer)), t, &http.Client{Transport: transport}}
	c.succeed("/0s")
	var calls sync.WaitGroup
	for range 5 {
		calls.Go(func() { c.succeed("/10ms") })
	}
	calls.Wait()
	return c
}

func (c caller) open(ctx context.Context, path string) (io.ReadCloser, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, c.URL+path, nil)
	if err != nil {
		return nil, err
	}
	res, err := c.client.Do(r)
	if err != nil {
		return nil, err
	}
	return res.Body, nil
}

func (c caller) call(ctx context.Context, path string) error {
	body, err := c.open(ctx, path)
	if err != nil {
		return err
	}
	defer body.Close()
	_, err = io.ReadAll(body)
	return err
}

func (c caller) succeed(path string) {
	delay, _ := time.ParseDuration(path[strings.LastIndex(path, "/")+1:])
	if err := c.call(c.timeout(delay+time.Second), path); err != nil {
		c.t.Errorf("%s: %v", path, err)
	}
}

func (c caller) fail(ctx context.Context, path string) {
	if c.call(ctx, path) == nil {
		c.t.Errorf("%s has succeeded", path)
	}
}

func (c caller) timeout(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(c.t.Context(), d)
	c.t.Cleanup(cancel)
	return ctx
}

func (c caller) cancelAfter(d time.Duration) context.Context {
	ctx, cancel := context.WithCancel(c.t.Context())
	time.AfterFunc(d, cancel)
	return ctx
}

// stream returns the body of an answer that takes an hour.
func (c caller) stream(ctx context.Context) io.ReadCloser {
	body, err := c.open(ctx, "/body/1h")
	if err != nil {
		c.t.Fatal(err)
	}
	return body
}

// silences has the ways in which a request can end on a dropped connection.
var silences = map[string]func(caller){
	"a timeout": func(c caller) {
		c.Drop()
		c.fail(c.timeout(5*time.Second), "/0s")
	},
	"a short timeout": func(c caller) {
		c.Drop()
		c.fail(c.timeout(50*time.Millisecond), "/0s")
	},
	"the timeout of http.Client": func(c caller) {
		c.Drop()
		c.client = &http.Client{Transport: c.client.Transport, Timeout: 50 * time.Millisecond}
		c.fail(c.t.Context(), "/0s")
	},
	"a cancellation": func(c caller) {
		c.Drop()
		c.fail(c.cancelAfter(time.Second), "/0s")
	},
	"a body that times out": func(c caller) {
		time.AfterFunc(time.Second, c.Drop)
		c.fail(c.timeout(5*time.Second), "/body/2s")
	},
	"a body that is closed during a read": func(c caller) {
		body := c.stream(c.t.Context())
		c.Drop()
		time.AfterFunc(5*time.Second, func() { body.Close() })
		_, _ = io.ReadAll(body)
	},
}

func TestNewConnectionAfterSilence(t *testing.T) {
	for name, silence := range silences {
		t.Run(name, func(t *testing.T) {
			outboundtest.Each(t, func(t *testing.T, p outboundtest.Protocol) {
				c := newCaller(t, p)
				other := c.stream(t.Context()) // HTTP/2 shares its connection
				silence(c)
				c.succeed("/0s")
				other.Close()
				synctest.Wait()
				if n := c.Open(); n != 1 {
					t.Errorf("%d connections are open, want only the new one", n)
				}
			})
		})
	}
}

// TestSilenceBehindProxy drops the tunnels to a forward proxy.
func TestSilenceBehindProxy(t *testing.T) {
	outboundtest.Each(t, func(t *testing.T, p outboundtest.Protocol) {
		c := newCaller(t, p, func(s *http.Transport) {
			s.Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: "127.0.0.1:2"})
			if p == outboundtest.Cleartext {
				return // the server understands a request that is meant for a proxy
			}
			dial := s.DialContext
			s.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := dial(ctx, network, address)
				return &tunnel{Conn: conn, asked: make(chan struct{})}, err
			}
		})
		silences["a timeout"](c)
		c.succeed("/0s")
	})
}

// tunnel accepts a CONNECT request before it passes bytes on.
type tunnel struct {
	net.Conn
	asked          chan struct{}
	written, begun bool
}

func (c *tunnel) Write(p []byte) (int, error) {
	if c.written {
		return c.Conn.Write(p)
	}
	c.written = true
	close(c.asked)
	return len(p), nil
}

func (c *tunnel) Read(p []byte) (int, error) {
	if c.begun {
		return c.Conn.Read(p)
	}
	<-c.asked
	c.begun = true
	return copy(p, "HTTP/1.1 200 OK\r\n\r\n"), nil
}

func TestPingsEndALongWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCaller(t, outboundtest.HTTP2)
		c.Drop()
		began := time.Now()
		c.fail(c.timeout(time.Hour), "/0s")
		if took := time.Since(began); took > 30*time.Second {
			t.Errorf("the request failed after %v", took)
		}
		c.succeed("/0s")
	})
}

func TestHealthyConnectionsStay(t *testing.T) {
	outboundtest.Each(t, func(t *testing.T, p outboundtest.Protocol) {
		c := newCaller(t, p)
		dialled := c.Dialled()
		c.succeed("/40s")
		c.succeed("/body/40s")
		c.fail(c.cancelAfter(100*time.Millisecond), "/1h")
		c.fail(c.cancelAfter(100*time.Millisecond), "/body/1h")
		ctx, cancel := context.WithCancel(t.Context())
		unread := c.stream(ctx)
		<-time.After(5 * time.Second)
		cancel()
		_, _ = io.ReadAll(unread)
		c.succeed("/0s")
		if added := c.Dialled() - dialled; added != 0 {
			t.Errorf("%d further connections", added)
		}
	})
}

func TestRunningRequestsFinish(t *testing.T) {
	outboundtest.Each(t, func(t *testing.T, p outboundtest.Protocol) {
		c := newCaller(t, p)
		var calls sync.WaitGroup
		calls.Go(func() { c.succeed("/1m") })
		calls.Go(func() { c.succeed("/body/1m") })
		c.fail(c.timeout(5*time.Second), "/1h")
		calls.Wait()
		synctest.Wait()
		if n := c.Open(); n != 0 {
			t.Errorf("%d retired connections are still open", n)
		}
	})
}

func TestTimeoutsCostFewConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCaller(t, outboundtest.HTTP2)
		for range 100 {
			c.fail(c.timeout(20*time.Millisecond), "/1h")
		}
		if n := c.Dialled(); n > 3 {
			t.Errorf("two seconds of short timeouts needed %d connections", n)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		c := newCaller(t, outboundtest.HTTP2)
		var calls sync.WaitGroup
		for i := range 10 {
			calls.Go(func() {
				c.fail(c.timeout(time.Duration(2+i)*time.Second), "/1h")
				c.succeed("/0s")
			})
		}
		calls.Wait()
		if n := c.Dialled(); n != 2 {
			t.Errorf("the timeouts on one connection led to %d connections", n)
		}
	})
}

// TestSlowDialServesTheNextRequest has a time limit that is shorter than a handshake.
func TestSlowDialServesTheNextRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay time.Duration
		c := newCaller(t, outboundtest.HTTP2, func(s *http.Transport) {
			dial, delay := s.DialContext, delay
			s.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
				select {
				case <-time.After(delay):
					return dial(ctx, network, address)
				case <-ctx.Done():
					return nil, ctx.Err()
				}
			}
		})
		delay = 2500 * time.Millisecond
		transport := c.client.Transport.(*outbound.Transport)
		transport.Retire()
		defer transport.Retire() // ends the second dial
		c.fail(c.timeout(2*time.Second), "/0s")
		c.succeed("/0s")
	})
}
