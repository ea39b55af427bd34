package client

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/framed"
	"github.com/exonode/exonode/internal/network/outbound"
)

// ProxyError reports that a proxy answered instead of a node. The client retries if the status is 408, 429 or above
// 499, and follows Retry-After for up to a minute. A request that is too large for the proxy fails with the code
// api.TooLarge instead.
type ProxyError struct {
	// Status is the HTTP status, or 0 if the proxy of Config.Proxy can't be reached.
	Status int
	// Detail is the target of a redirect, the title of a page, or the reason for status 0. It may be "".
	Detail string

	overdue  bool // Config.ProxyWait is over
	withheld bool // this repeats an earlier answer, and the request wasn't sent
}

// Error implements error.
func (e *ProxyError) Error() string {
	if e.Status == 0 {
		return "the proxy can't be reached: " + e.Detail
	}
	status := fmt.Sprintf("%d %s", e.Status, http.StatusText(e.Status))
	if !strings.Contains(status, e.Detail) {
		status += fmt.Sprintf(" (%.120q)", e.Detail)
	}
	return "a proxy or another server answered " + status
}

// advice returns the remedy.
func (e *ProxyError) advice() string {
	switch {
	case e.Status == 0, e.Status == http.StatusProxyAuthRequired:
		return "check the proxy's URL, which can include a user and a password"
	case e.Status == http.StatusNotFound:
		return "check that the address leads to a node's API, and that the node's version is recent enough"
	case e.Status >= 500:
		return "check that the nodes run, and that the proxy reaches them"
	}
	return "check the address, and that the proxy passes all requests on, without a login of its own"
}

// final reports that the client doesn't retry at this address.
func (e *ProxyError) final() bool {
	refused := e.Status > 0 && e.Status < 500
	temporary := e.Status == http.StatusRequestTimeout || e.Status == http.StatusTooManyRequests
	if refused && !temporary {
		return true
	}
	return e.overdue
}

// stopped reports that no node has seen the request. After a success or a timeout, the proxy may have passed it on.
func (e *ProxyError) stopped() bool {
	const clientClosedRequest = 499 // nginx and Traefik
	timedOut := e.Status == http.StatusRequestTimeout || e.Status == clientClosedRequest
	refused := e.Status >= 300 && e.Status < 500 && !timedOut
	return e.Status == 0 || e.withheld || refused
}

// proxyDetector turns every response that isn't a node's into an error. So the client follows no redirect either.
type proxyDetector struct {
	next http.RoundTripper
	wait time.Duration // Config.ProxyWait

	reached      atomic.Bool               // a node has answered
	relayed      atomic.Bool               // the last answer of a node evidently came through a proxy
	firstFailure atomic.Pointer[time.Time] // when a proxy first answered in place of a node
	rests        proxyRests
}

// RoundTrip implements http.RoundTripper.
func (s *proxyDetector) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := s.rests.check(r.URL.Host); err != nil {
		if r.Body != nil {
			_ = r.Body.Close() // as http.RoundTripper requires
		}
		s.noteFailure(err)
		return nil, err
	}
	res, err := s.next.RoundTrip(r)
	if netOp(err) == "proxyconnect" {
		err = &ProxyError{Detail: Attempt{Err: err}.Brief()}
	}
	if err != nil {
		s.noteFailure(err)
		return nil, err
	}
	if err := foreignAnswer(r, res); err != nil {
		_ = res.Body.Close() // it was only read
		s.noteFailure(err)
		s.rests.begin(r.URL.Host, proxyError(err), outbound.RetryAfter(res.Header.Get("Retry-After"), time.Now()))
		return nil, err
	}
	s.reached.Store(true)
	s.relayed.Store(relayed(res))
	return res, nil
}

// noteFailure marks a proxy's error as overdue if Config.ProxyWait is over, and no node has ever answered.
func (s *proxyDetector) noteFailure(err error) {
	e := proxyError(err)
	if e == nil || s.wait <= 0 || s.reached.Load() {
		return
	}
	s.firstFailure.CompareAndSwap(nil, new(time.Now()))
	e.overdue = time.Since(*s.firstFailure.Load()) > s.wait
}

// relayed reports signs of a proxy. A node doesn't name itself, and speaks HTTP/2 if the client offers it. A missing
// mark is no such sign.
func relayed(res *http.Response) bool {
	choseHTTP1 := res.Request != nil && framed.Marked(res.Request.Header)
	lacksHTTP2 := res.ProtoMajor < 2 && !choseHTTP1
	return lacksHTTP2 || res.Header.Get("Server") != ""
}

// foreignAnswer returns an error unless a response is a node's. A node answers this client with no text, and its errors
// are JSON with a code of the API or of Connect. A missing tile is the exception.
func foreignAnswer(r *http.Request, res *http.Response) error {
	contentType := res.Header.Get("Content-Type")
	success := res.StatusCode == http.StatusOK && !strings.HasPrefix(contentType, "text/")
	missingTile := res.StatusCode == http.StatusNotFound && strings.HasPrefix(r.URL.Path, "/tile/")
	if success || missingTile {
		return nil
	}
	body, err := io.ReadAll(io.LimitReader(res.Body, 1<<20))
	switch {
	case isNodeError(body):
		_ = res.Body.Close() // it was only read
		res.Body = io.NopCloser(bytes.NewReader(body))
		return nil
	case err != nil && strings.HasPrefix(contentType, "application/json"):
		return err // possibly a node's error that was cut off
	case res.StatusCode == http.StatusBadRequest && r.URL.Scheme == "http" && bytes.Contains(body, []byte("HTTPS")):
		return errSpeaksTLS // as nginx, Apache and Go say it
	}
	target, _, _ := strings.Cut(res.Header.Get("Location"), "?") // the query may have secrets
	e := &ProxyError{Status: res.StatusCode, Detail: target}
	if title := regexp.MustCompile(`(?i)<title>([^<]*)`).FindSubmatch(body); title != nil {
		e.Detail = cmp.Or(target, strings.TrimSpace(string(title[1])))
	}
	if e.Status == http.StatusRequestEntityTooLarge {
		return &api.Error{
			Code:    api.TooLarge,
			Message: e.Error(),
			Hint:    "raise the proxy's limit on request bodies, such as nginx's client_max_body_size",
		}
	}
	return e
}

// isNodeError reports whether a body is JSON with an error code of the API or of Connect.
func isNodeError(body []byte) bool {
	var e struct{ Code api.Code }
	if err := json.Unmarshal(body, &e); err != nil {
		return false
	}
	if slices.Contains(api.Codes(), e.Code) {
		return true
	}
	var code connect.Code
	return code.UnmarshalText([]byte(e.Code)) == nil
}
