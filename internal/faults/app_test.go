package faults_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/exonode/exonode/internal/faults"
)

// clientAPI is a server whose link to the application can have faults.
type clientAPI struct {
	t   *testing.T
	set *faults.Set
	url string
	// arrived and served receive the paths of requests before and after the faults.
	arrived, served chan string
}

func newClientAPI(t *testing.T) *clientAPI {
	set := faults.New(faults.Config{})
	a := &clientAPI{t: t, set: set, arrived: make(chan string, 16), served: make(chan string, 16)}
	s := httptest.NewUnstartedServer(nil)
	listener, wrap := set.Clients(s.Listener.(*net.TCPListener))
	inner := wrap(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a.served <- r.URL.Path
		if r.URL.Path == "/stream" {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
		_, _ = io.WriteString(w, "ok")
	}))
	s.Listener, s.Config.Handler = listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		a.arrived <- r.URL.Path
		inner.ServeHTTP(w, r)
	})
	s.Start()
	t.Cleanup(s.Close)
	a.url = s.URL
	return a
}

func (a *clientAPI) apply(l faults.Link) {
	if err := a.set.Apply(faults.Plan{Links: map[string]faults.Link{faults.App: l}}); err != nil {
		a.t.Fatal(err)
	}
}

// get sends a request on a connection of its own, which the server closes after its response.
func (a *clientAPI) get(path string, header http.Header) <-chan error {
	done := make(chan error, 1)
	go func() { // ends with the test's context
		done <- func(ctx context.Context) error {
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.url+path, nil)
			if err != nil {
				return err
			}
			req.Header, req.Close = header, true
			resp, err := new(http.Transport).RoundTrip(req)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			_, err = io.ReadAll(resp.Body)
			return err
		}(a.t.Context())
	}()
	return done
}

// TestAppIsCut checks that a request waits until the link is healed, while the console is served.
func TestAppIsCut(t *testing.T) {
	a := newClientAPI(t)
	a.apply(faults.Link{Cut: true, Deaf: true})
	held := a.get("/app", http.Header{})
	<-a.arrived
	for path, header := range map[string]http.Header{
		"/ui/app.js": {}, "/": {}, "/marked": {faults.SpareHeader: {"1"}},
		"/preflight": {"Access-Control-Request-Headers": {"authorization,x-exonode-console"}},
	} {
		if err, served := <-a.get(path, header), <-a.served; err != nil || served != path {
			t.Fatalf("%s: served %s, %v", path, served, err)
		}
	}
	a.apply(faults.Link{})
	if err := <-held; err != nil {
		t.Error(err)
	}
}

// TestAppLosesAnswers checks that a request takes effect although its response is held back. The
// response must survive that the server closes the connection.
func TestAppLosesAnswers(t *testing.T) {
	a := newClientAPI(t)
	a.apply(faults.Link{Cut: true, Delay: faults.Duration(10 * time.Millisecond)})
	held := a.get("/app", http.Header{})
	<-a.served
	if err := <-a.get("/ui/", http.Header{}); err != nil || len(held) > 0 {
		t.Fatalf("%v; %d responses passed the cut", err, len(held))
	}
	a.apply(faults.Link{})
	if err := <-held; err != nil {
		t.Error(err)
	}
}

// TestSlowRequest checks that a request is delayed on its way in, and not only its response.
func TestSlowRequest(t *testing.T) {
	a := newClientAPI(t)
	for name, l := range map[string]faults.Link{"delay": {Delay: faults.Duration(time.Hour)}, "rate": {Rate: 1}} {
		a.apply(l)
		held := a.get("/app", http.Header{})
		<-a.arrived
		if err, served := <-a.get("/ui/", http.Header{}), <-a.served; err != nil || served != "/ui/" {
			t.Fatalf("%s: served %s, %v", name, served, err)
		}
		<-a.arrived
		a.apply(faults.Link{})
		if err, served := <-held, <-a.served; err != nil || served != "/app" {
			t.Errorf("%s: after the repair, served %s, %v", name, served, err)
		}
	}
}

// A program that checks a node's health with GET / must not lose its faults.
func TestRootSparesNoConnection(t *testing.T) {
	a := newClientAPI(t)
	a.apply(faults.Link{Reset: true})
	c, err := net.Dial("tcp", strings.TrimPrefix(a.url, "http://"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: n1\r\n\r\nGET /app HTTP/1.1\r\nHost: n1\r\nConnection: close\r\n\r\n")
	if _, err := io.ReadAll(c); !errors.Is(err, syscall.ECONNRESET) || len(a.served) != 1 {
		t.Errorf("%d requests were served; %v", len(a.served), err)
	}
}

func TestAppIsReset(t *testing.T) {
	a := newClientAPI(t)
	open := a.get("/stream", http.Header{})
	<-a.served
	a.apply(faults.Link{Reset: true})
	for name, done := range map[string]<-chan error{"open": open, "new": a.get("/app", http.Header{})} {
		if err := <-done; !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("the %s connection: %v", name, err)
		}
	}
	if err := <-a.get("/ui/", http.Header{}); err != nil {
		t.Errorf("the console: %v", err)
	}
}
