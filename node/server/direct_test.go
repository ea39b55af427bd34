package server_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/framed"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// TestEveryRouteRepeatsMark checks that a response has the mark exactly if its request has, also at a fenced node.
func TestEveryRouteRepeatsMark(t *testing.T) {
	forked := make(chan struct{})
	close(forked)
	ended, cancel := context.WithCancel(t.Context()) // so that watches return
	cancel()
	for _, fence := range []chan struct{}{nil, forked} {
		s, err := server.New(server.Config{Node: servertest.New(), Forked: fence})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		for _, pattern := range slices.Concat(s.Patterns()) {
			method, path, found := strings.Cut(pattern, " ")
			if !found {
				method, path = http.MethodPost, pattern
			}
			for options, want := range map[string]bool{"exonode-direct": true, "keep-alive, Exonode-Direct": true, "keep-alive": false} {
				r := httptest.NewRequestWithContext(ended, method, "http://localhost"+path, nil)
				r.Header.Set("Connection", options)
				w := httptest.NewRecorder()
				s.Handler().ServeHTTP(w, r)
				closes := w.Header().Get("Connection") == "close" // as Connect does if it gets a stream over HTTP/1.1
				if !closes && framed.Marked(w.Header()) != want {
					t.Errorf("%s with %q: status %d, %v", pattern, options, w.Code, w.Header())
				}
			}
		}
	}
}

// slowHead is a node that takes long to find its head.
type slowHead struct{ *servertest.Node }

func (n slowHead) Head(ctx context.Context) (nodeapi.Head, error) {
	<-time.After(7 * time.Second)
	return n.Node.Head(ctx)
}

// TestSignsOfLifeHaveMark checks that a slow call doesn't make a client take the node for a proxy.
func TestSignsOfLifeHaveMark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := server.New(server.Config{Node: slowHead{servertest.New()}})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		r := httptest.NewRequest(http.MethodGet, "http://localhost/v1/head", nil)
		r.Header.Set("Accept", api.DelayedType)
		framed.Mark(r.Header)
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, r)
		if sent := w.Result().Header; sent.Get("Content-Type") != api.DelayedType || !framed.Marked(sent) {
			t.Errorf("headers %v", sent)
		}
	})
}
