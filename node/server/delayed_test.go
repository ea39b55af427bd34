package server_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// slowAnswer is how long the tests hold a response back, in a bubble.
const slowAnswer = 37 * time.Second

// silenceRecorder also records the longest time without a flush.
type silenceRecorder struct {
	*httptest.ResponseRecorder
	last    time.Time
	longest time.Duration
}

func (r *silenceRecorder) Flush() {
	r.longest = max(r.longest, time.Since(r.last))
	r.last = time.Now()
}

// recordSilence serves a request with signs of life.
func recordSilence(h http.HandlerFunc, r *http.Request) *silenceRecorder {
	w := &silenceRecorder{ResponseRecorder: httptest.NewRecorder(), last: time.Now()}
	server.Delayed(h).ServeHTTP(w, r)
	w.Flush()
	return w
}

// heldWriter holds the start of a response back, and keeps a copy of what the route wrote.
type heldWriter struct {
	http.ResponseWriter
	status int
	header http.Header
	body   bytes.Buffer
}

func (w *heldWriter) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
		w.header = w.Header().Clone()
		<-time.After(slowAnswer)
		w.ResponseWriter.WriteHeader(status)
	}
}

func (w *heldWriter) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	w.body.Write(p)
	return w.ResponseWriter.Write(p)
}

func (w *heldWriter) Flush() {
	w.WriteHeader(http.StatusOK)
	w.ResponseWriter.(http.Flusher).Flush()
}

// requestsOfAllRoutes returns a request for each route and each RPC.
func requestsOfAllRoutes(s *server.Server) (all []*http.Request) {
	guarded, public := s.Patterns()
	for _, pattern := range slices.Concat(guarded, public) {
		method, path, found := strings.Cut(pattern, " ")
		if !found {
			method, path = http.MethodPost, pattern
		}
		all = append(all, httptest.NewRequest(method, strings.NewReplacer("{sequence}", "0", "{", "", "}", "").Replace(path), nil))
	}
	for path, method := range server.Procedures() {
		body, media := "{}", "application/json"
		if method.IsStreamingServer() || method.IsStreamingClient() {
			body, media = "\x00\x00\x00\x00\x02{}", "application/connect+json"
		}
		r := httptest.NewRequest(http.MethodPost, path, strings.NewReader(body))
		if method.IsStreamingClient() {
			r = httptest.NewRequest(http.MethodPost, path, nil) // this node refuses them before it reads the body
		}
		r.Header.Set("Content-Type", media)
		all = append(all, r)
	}
	return all
}

// TestEveryRouteSendsSigns holds back the response of each route. A caller that asks must hear from the node every five
// seconds, and then get that response. Other callers must get only the response.
func TestEveryRouteSendsSigns(t *testing.T) {
	for _, asks := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s, err := server.New(server.Config{Node: servertest.New()})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			routes := s.Routes()
			for _, r := range requestsOfAllRoutes(s) {
				r.Header.Set("Accept", "*/*, "+api.PollType) // so that watches end
				if asks {
					r.Header.Add("Accept", api.DelayedType)
				}
				var want heldWriter
				got := recordSilence(func(w http.ResponseWriter, r *http.Request) {
					want.ResponseWriter = w
					routes.ServeHTTP(&want, r)
					want.WriteHeader(http.StatusOK)
				}, r)
				if !asks {
					if got.longest < slowAnswer || got.Code != want.status || got.Body.String() != want.body.String() {
						t.Errorf("%s %s, not asked: status %d after %v: %.200q", r.Method, r.URL, got.Code, got.longest, got.Body)
					}
					continue
				}
				if got.longest > 5*time.Second || got.Code != http.StatusOK || got.Result().Header.Get("Content-Type") != api.DelayedType {
					t.Errorf("%s %s: status %d, and %v of silence", r.Method, r.URL, got.Code, got.longest)
					continue
				}
				line, body, _ := strings.Cut(strings.TrimLeft(got.Body.String(), "\n"), "\n")
				var head struct {
					Status int
					Header http.Header
				}
				err := json.Unmarshal([]byte(line), &head)
				want.header.Del("Connection")
				if err != nil || head.Status != want.status || !reflect.DeepEqual(head.Header, want.header) || body != want.body.String() {
					t.Errorf("%s %s: got %.300q, want %d %v %.200q", r.Method, r.URL, got.Body, want.status, want.header, &want.body)
				}
			}
		})
	}
}

// askingForSigns returns a request that accepts a delayed response.
func askingForSigns(method string, body io.Reader) *http.Request {
	r := httptest.NewRequest(method, "/", body)
	r.Header.Set("Accept", "*/*, "+api.DelayedType)
	return r
}

// TestResponsesWithoutSigns checks the cases in which a caller asks for signs, but must get the plain response.
func TestResponsesWithoutSigns(t *testing.T) {
	grpc := askingForSigns(http.MethodPost, nil)
	grpc.Header.Set("Content-Type", "application/grpc-web+proto")
	upgrade := askingForSigns(http.MethodPost, nil)
	upgrade.Header.Set("Upgrade", "exonode")
	for name, test := range map[string]struct {
		request *http.Request
		wait    time.Duration
	}{
		"quick":       {askingForSigns(http.MethodGet, nil), 4 * time.Second},
		"HEAD":        {askingForSigns(http.MethodHead, nil), slowAnswer},
		"gRPC":        {grpc, slowAnswer},
		"upgrade":     {upgrade, slowAnswer},
		"slow upload": {askingForSigns(http.MethodPost, strings.NewReader("ab")), slowAnswer},
	} {
		synctest.Test(t, func(t *testing.T) {
			got := recordSilence(func(w http.ResponseWriter, r *http.Request) {
				_, _ = r.Body.Read(make([]byte, 1))
				<-time.After(test.wait)
				_, _ = io.ReadAll(r.Body)
				w.Header().Set("Retry-After", "1")
				w.WriteHeader(http.StatusConflict)
			}, test.request)
			<-time.After(slowAnswer)
			if got.Code != http.StatusConflict || got.Body.Len() > 0 || !reflect.DeepEqual(got.Header(), http.Header{"Retry-After": {"1"}}) {
				t.Errorf("%s: %d %v %q", name, got.Code, got.Header(), got.Body)
			}
		})
	}
}

// TestSignsEndWithAPanic checks that an aborted response gets no status, and no further signs.
func TestSignsEndWithAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := httptest.NewRecorder()
		defer func() {
			v := recover()
			<-time.After(slowAnswer)
			if v == nil || w.Body.String() != "\n" {
				t.Errorf("panic %v, body %q", v, w.Body)
			}
		}()
		server.Delayed(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			<-time.After(7 * time.Second)
			panic(http.ErrAbortHandler)
		})).ServeHTTP(w, askingForSigns(http.MethodGet, nil))
	})
}

// BenchmarkQuickResponse shows what asking for signs costs a response that needs none.
func BenchmarkQuickResponse(b *testing.B) {
	h := server.Delayed(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Type", "application/proto") }))
	for name, r := range map[string]*http.Request{"asked": askingForSigns(http.MethodGet, nil), "not asked": httptest.NewRequest(http.MethodGet, "/", nil)} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				h.ServeHTTP(httptest.NewRecorder(), r)
			}
		})
	}
}
