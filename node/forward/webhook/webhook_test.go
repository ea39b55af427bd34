//level:full

package webhook

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/sharedfile"
)

// secret is that of the test vector in the libraries of Standard Webhooks.
const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func endpoint(t *testing.T, f transportFunc) *Endpoint {
	e, err := NewEndpoint("https://chat.invalid/hooks/private", secret+"\n")
	if err != nil {
		t.Fatal(err)
	}
	e.client.Transport = f
	return e
}

func answer(status int) (*http.Response, error) {
	return &http.Response{StatusCode: status, Header: http.Header{"Location": {"/elsewhere"}}, Body: http.NoBody}, nil
}

func TestPublishedVector(t *testing.T) {
	const id, body = "msg_p5jXN8AQM9LWM0D4loKWxJek", `{"test": 2432232314}`
	e := endpoint(t, func(r *http.Request) (*http.Response, error) {
		sent, _ := io.ReadAll(r.Body)
		got := []string{r.Header.Get("webhook-id"), r.Header.Get("webhook-timestamp"), r.Header.Get("webhook-signature"), string(sent)}
		if want := []string{id, "1614265330", "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=", body}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		return answer(http.StatusNoContent)
	})
	if err := e.Post(t.Context(), id, []byte(body), time.Unix(1614265330, 0)); err != nil {
		t.Error(err)
	}
}

// TestWrongSecret: however a receiver refuses a replaced secret, the message arrives with the old one.
func TestWrongSecret(t *testing.T) {
	old, _ := parseSecret(secret)
	for name, refuse := range map[string]func() (*http.Response, error){
		"401":               func() (*http.Response, error) { return answer(http.StatusUnauthorized) },
		"500":               func() (*http.Response, error) { return answer(http.StatusInternalServerError) },
		"closed connection": func() (*http.Response, error) { return nil, io.EOF },
	} {
		file := filepath.Join(t.TempDir(), "secret")
		write := func(text string) {
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write(secret)
		e, err := LoadEndpoint(nil, "https://chat.invalid", file)
		if err != nil {
			t.Fatal(err)
		}
		e.client.Transport = transportFunc(func(r *http.Request) (*http.Response, error) {
			if r.Header.Get("Webhook-Signature") != sign(old, "id", "1", nil) {
				return refuse()
			}
			return answer(http.StatusOK)
		})
		write(strings.Repeat("A", 32))
		e.key.Check()
		if err := e.Post(t.Context(), "id", nil, time.Unix(1, 0)); err != nil || e.key.Waiting().IsZero() {
			t.Errorf("%s: %v; on trial since %v", name, err, e.key.Waiting())
		}
	}
}

func TestBadSettings(t *testing.T) {
	for _, test := range []struct {
		url, secret string
		want        error
	}{
		{"chat.invalid/hook", secret, ErrURL}, {"ftp://chat.invalid", secret, ErrURL}, {"https://", secret, ErrURL},
		{"https://chat.invalid", "", ErrSecret}, {"https://chat.invalid", "c2hvcnQ=", ErrSecret}, {"https://chat.invalid", secret + "!", ErrSecret},
		{"https://chat.invalid", strings.TrimPrefix(secret, "whsec_"), nil},
	} {
		if _, err := NewEndpoint(test.url, test.secret); !errors.Is(err, test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}

func TestUserTextStaysText(t *testing.T) {
	r := Request{
		Cluster: "shop", Sequence: 7, Workspace: "prod", Kind: "app.deploy", Actor: "ci", Subject: "`<!channel>\n[a](b) & \u202e",
		Outcome: "was rejected by ann: " + strings.Repeat("x", 1000),
	}
	want := "Request 7 by `ci` in `shop/prod`: `app.deploy` `'&lt;!channel&gt;\\n[a](b) &amp; \\u202e`\nOutcome: `was rejected by ann: " + strings.Repeat("x", 279) + "…`"
	if got := r.text(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// world is a chain and a receiver, in a synctest bubble.
type world struct {
	t   *testing.T
	log bytes.Buffer

	mu       sync.Mutex // guards the fields below
	epoch    uint64
	entries  []*Request // nil unless the entry is a request
	grown    chan struct{}
	respond  func(*http.Request, *message) (*http.Response, error) // nil accepts
	attempts map[string]int                                        // by ID
	accepted []string
}

func inWorld(t *testing.T, test func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		test(t, &world{t: t, epoch: 1, entries: []*Request{nil}, grown: make(chan struct{}), attempts: map[string]int{}})
	})
}

func (w *world) Now() time.Time { return time.Now() }

func (w *world) Pending() (epoch, size uint64, pending []uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.entries {
		if r != nil && !r.ended() {
			pending = append(pending, r.Sequence)
		}
	}
	return w.epoch, uint64(len(w.entries)), pending
}

func (w *world) Opened(_ context.Context, from, to uint64) (opened []uint64, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.entries[from:to] {
		if r != nil {
			opened = append(opened, r.Sequence)
		}
	}
	return opened, nil
}

func (w *world) Describe(_ context.Context, request uint64) (Request, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return *w.entries[request], nil
}

func (w *world) Grown(size uint64) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if uint64(len(w.entries)) > size {
		close(w.grown)
		defer func() { w.grown = make(chan struct{}) }()
	}
	return w.grown
}

// add appends an entry that ends a request, or opens one if ends is 0.
func (w *world) add(ends uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := &Request{Sequence: uint64(len(w.entries)), Hash: chain.Hash{byte(len(w.entries))}}
	if ends != 0 {
		w.entries[ends].Outcome, w.entries[ends].Ended, r = "was withdrawn", time.Now(), nil
	}
	w.entries = append(w.entries, r)
	close(w.grown)
	w.grown = make(chan struct{})
}

func (w *world) open()              { w.add(0) }
func (w *world) end(request uint64) { w.add(request) }

func (w *world) receive(r *http.Request) (*http.Response, error) {
	var m message
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil || r.URL.Path != "/hooks/private" {
		w.t.Errorf("%s: %v", r.URL, err)
	}
	w.mu.Lock()
	w.attempts[r.Header.Get("webhook-id")]++
	respond := w.respond
	w.mu.Unlock()
	if respond != nil {
		if res, err := respond(r, &m); res != nil || err != nil {
			return res, err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.accepted = append(w.accepted, fmt.Sprint(strings.TrimPrefix(m.Type, "request."), m.Data.Sequence))
	return answer(http.StatusOK)
}

func (w *world) responds(f func(*http.Request, *message) (*http.Response, error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.respond = f
}

// lead starts a leader without a file. peer may be nil.
func (w *world) lead(peer *Sender) (_ *Sender, stop func()) {
	s := Open(sharedfile.Config[Progress]{
		Path: filepath.Join(w.t.TempDir(), "webhook.json"), Log: slog.New(slog.NewTextHandler(&w.log, nil)),
		Peers: func() []string { return []string{"peer"} },
		Exchange: func(_ context.Context, _ string, mine Progress) (Progress, error) {
			if peer == nil {
				return Progress{}, nil
			}
			return peer.Add(mine), nil
		},
	}, w, endpoint(w.t, w.receive))
	ctx, cancel := context.WithCancel(w.t.Context())
	go s.Lead(ctx)
	synctest.Wait()
	return s, func() { cancel(); synctest.Wait() }
}

// want checks which messages the receiver accepts within some time, in any order.
func (w *world) want(within time.Duration, want ...string) {
	w.t.Helper()
	<-time.After(within)
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	slices.Sort(w.accepted)
	if !slices.Equal(w.accepted, want) {
		w.t.Errorf("the receiver got %v, want %v", w.accepted, want)
	}
	w.accepted = nil
}

func TestLeaders(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.open()
		w.end(1)
		w.open()
		first, stop := w.lead(nil)
		w.want(time.Second, "opened3") // earlier history stays quiet
		w.open()
		w.want(time.Second, "opened4")
		stop()

		w.end(3)
		w.open()
		w.open()
		w.end(7)
		second, stop := w.lead(first)
		w.want(time.Hour, "ended3", "ended7", "opened6")
		stop()
		if got := merge(first.Get(), second.Get()).Requests; len(got) != 2 {
			t.Errorf("the progress has %v, want only the pending requests", got)
		}

		w.epoch++
		_, stop = w.lead(second)
		w.want(time.Second, "opened4", "opened6")
		stop()
		w.lead(nil) // all files are lost
		w.want(time.Second, "opened4", "opened6")
		if len(w.attempts) != 5 {
			t.Errorf("IDs: %v, want one per message", w.attempts)
		}
	})
}

func TestOutage(t *testing.T) {
	for name, respond := range map[string]func(*http.Request, *message) (*http.Response, error){
		"refused":  func(*http.Request, *message) (*http.Response, error) { return nil, errors.New("connection refused") },
		"error":    func(*http.Request, *message) (*http.Response, error) { return answer(http.StatusBadRequest) },
		"redirect": func(*http.Request, *message) (*http.Response, error) { return answer(http.StatusTemporaryRedirect) },
		"hung": func(r *http.Request, _ *message) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		},
	} {
		if testing.Short() && (name == "refused" || name == "error") {
			continue
		}
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.responds(respond)
				_, stop := w.lead(nil)
				w.open()
				w.open()
				w.end(2)
				w.want(giveUpAfter + time.Hour)
				w.open()
				w.end(4)
				w.want(time.Hour)
				w.responds(nil)
				w.want(2*lastRetry, "ended4", "opened1")
				stop()
				log := w.log.String()
				if n := strings.Count(log, "will retry"); n < 2000 || n > 4000 || strings.Count(log, "giving up") != 1 || strings.Contains(log, "private") {
					t.Errorf("%d retries in 26 hours; the log begins with %.300s", n, log)
				}
			})
		})
	}
}

func TestRefusedMessageBlocksNothing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.responds(func(_ *http.Request, m *message) (*http.Response, error) {
			if m.Data.Sequence <= 5 && m.Type == "request.opened" {
				return answer(http.StatusBadRequest)
			}
			return nil, nil
		})
		w.lead(nil)
		for range 6 {
			w.open()
		}
		w.want(time.Second, "opened6")
		w.want(time.Hour)
		w.open()
		w.end(1)
		w.want(time.Second, "ended1", "opened7")
	})
}
