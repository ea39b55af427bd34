package renewal

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/network/idtoken"
)

var (
	errRefused = &api.Error{Code: api.Unauthorized, Message: "refused"}
	errOutage  = &api.Error{Code: api.NotReady, Message: "the provider is unavailable"}
	errFile    = errors.New("bad file")
)

// world is a cluster, a machine and a service, on virtual time. A test changes it only within set.
type world struct {
	mu  sync.Mutex
	ttl time.Duration
	// ahead is how far the machine's clock is ahead of the cluster's. slept is how long the machine was suspended.
	ahead, slept                         time.Duration
	idToken, revoked                     string
	readErr, signInErr, timeErr, saveErr error

	began    time.Time
	sent     []string // the ID token of each sign-in
	saved    []client.SignedIn
	gaps     int // sessions that were replaced in their last quarter, or later
	failures []Failure
	warnings []string

	asked chan struct{}
	done  chan error
}

// jwt returns an ID token that expires after some time.
func jwt(valid time.Duration) string {
	claims := fmt.Sprintf(`{"iss":"https://example.com","exp":%d}`, time.Now().Add(valid).Unix())
	return "e30." + base64.RawURLEncoding.EncodeToString([]byte(claims)) + ".c2ln"
}

// run runs a test in a bubble, with sessions of an hour unless prepare changes that.
func run(t *testing.T, prepare func(*world), test func(*testing.T, *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := &world{ttl: time.Hour, idToken: jwt(time.Hour), began: time.Now(), asked: make(chan struct{}), done: make(chan error, 1)}
		if prepare != nil {
			prepare(w)
		}
		ctx, stop := context.WithCancel(t.Context())
		go func() {
			w.done <- Run(ctx, Config{Cluster: w, Read: w.read, Save: w.save, Failed: w.failed, Warn: w.warn, Asked: w.asked, Wall: w.wall})
			close(w.done)
		}()
		synctest.Wait()
		test(t, w)
		stop()
		if err := <-w.done; err != nil {
			t.Errorf("Run returned %v", err)
		}
	})
}

// after lets virtual time pass. A test may read the world between such calls, while the service waits.
func (w *world) after(d time.Duration) {
	w.set(func() {}) // orders those reads before the service's next writes, which a timer doesn't
	<-time.After(d)
	synctest.Wait()
}

func (w *world) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) clusterTime() time.Time { return time.Now().Add(w.slept) }

func (w *world) wall() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.clusterTime().Add(w.ahead)
}

func (w *world) read() (idtoken.Tokens, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return idtoken.Tokens{ID: w.idToken}, w.readErr
}

func (w *world) SignIn(_ context.Context, tokens idtoken.Tokens) (client.SignedIn, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sent = append(w.sent, tokens.ID)
	return client.SignedIn{Token: fmt.Sprint("token", len(w.sent)), Expires: w.clusterTime().Add(w.ttl)}, w.signInErr
}

func (w *world) Time(context.Context, string) (time.Time, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.clusterTime(), w.timeErr
}

func (w *world) Ended(_ context.Context, token string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return token == w.revoked
}

func (w *world) save(_ context.Context, in client.SignedIn) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.saveErr != nil {
		return w.saveErr
	}
	if n := len(w.saved); n > 0 && w.saved[n-1].Expires.Sub(w.clusterTime()) <= w.ttl/4 {
		w.gaps++
	}
	w.saved = append(w.saved, in)
	return nil
}

func (w *world) failed(f Failure) { w.set(func() { w.failures = append(w.failures, f) }) }
func (w *world) warn(text string) { w.set(func() { w.warnings = append(w.warnings, text) }) }

func (w *world) wantSaved(t *testing.T, want int) {
	t.Helper()
	if len(w.saved) != want {
		t.Fatalf("after %v, the service has got %d sessions, want %d", time.Since(w.began), len(w.saved), want)
	}
}

func TestRenewsHalfWayWhateverTheClockSays(t *testing.T) {
	for _, ttl := range []time.Duration{time.Second, time.Minute, time.Hour} {
		for _, ahead := range []time.Duration{0, 3 * time.Hour, -3 * time.Hour} {
			prepare := func(w *world) {
				w.ttl = ttl
				w.ahead = ahead
			}
			run(t, prepare, func(t *testing.T, w *world) {
				w.after(10*ttl + ttl/4)
				w.wantSaved(t, 21)
				if w.gaps > 0 || len(w.sent) != 21 || len(w.failures)+len(w.warnings) > 0 {
					t.Errorf("ttl %v, clock %v: %d late, %d sign-ins, %v, %q", ttl, ahead, w.gaps, len(w.sent), w.failures, w.warnings)
				}
			})
		}
	}
}

func TestRenewsAfterSuspension(t *testing.T) {
	run(t, nil, func(t *testing.T, w *world) {
		w.set(func() { w.slept = 40 * time.Minute })
		w.after(2 * time.Second)
		w.wantSaved(t, 2)
	})
}

func TestClockThatIsSetBackDelaysNothing(t *testing.T) {
	run(t, nil, func(t *testing.T, w *world) {
		w.set(func() { w.ahead = -24 * time.Hour })
		w.after(31 * time.Minute)
		w.wantSaved(t, 2)
	})
}

func TestFollowsAChangedLength(t *testing.T) {
	run(t, nil, func(t *testing.T, w *world) {
		w.set(func() { w.ttl = 10 * time.Minute })
		w.after(41 * time.Minute)
		w.wantSaved(t, 4)
	})
}

func TestWithoutTheClustersTime(t *testing.T) {
	run(t, func(w *world) { w.timeErr = errRefused }, func(t *testing.T, w *world) {
		w.after(31 * time.Minute)
		w.wantSaved(t, 2)
		if len(w.warnings) != 2 {
			t.Errorf("got the warnings %q, want one per session", w.warnings)
		}
	})
	run(t, func(w *world) { w.ahead = -3 * time.Hour }, func(t *testing.T, w *world) {
		w.set(func() { w.timeErr = errOutage }) // the first session's length still applies
		w.after(61 * time.Minute)
		w.wantSaved(t, 3)
	})
}

func TestOutlastsFailures(t *testing.T) {
	for name, test := range map[string]struct {
		fail func(*world, error)
		err  error
		// mostSent limits the sign-ins within two hours.
		mostSent int
	}{
		"unreadable file": {func(w *world, err error) { w.readErr = err }, errFile, 1},
		"full disk":       {func(w *world, err error) { w.saveErr = err }, errFile, 5},
		"outage":          {func(w *world, err error) { w.signInErr = err }, errOutage, 190},
		"refusal":         {func(w *world, err error) { w.signInErr = err }, errRefused, 30},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, nil, func(t *testing.T, w *world) {
				w.set(func() { test.fail(w, test.err) })
				w.after(2 * time.Hour)
				if len(w.sent) > test.mostSent {
					t.Errorf("it sent %d sign-ins, want at most %d", len(w.sent), test.mostSent)
				}
				if first := w.failures[0]; first.Err != test.err || first.First || first.Left.Round(time.Minute) != 30*time.Minute {
					t.Errorf("the first failure is %+v", first)
				}
				ended := slices.IndexFunc(w.failures, func(f Failure) bool { return f.Left == 0 })
				if ended < 0 || len(w.failures)-ended < 115 {
					t.Errorf("%d failures; the first without a session is number %d; want two per minute", len(w.failures), ended)
				}
				w.set(func() {
					test.fail(w, nil)
					w.idToken = jwt(time.Hour)
				})
				w.after(longestRetry + time.Second)
				w.wantSaved(t, 2)
				if last := w.sent[len(w.sent)-1]; name != "full disk" && last != w.idToken {
					t.Error("it signed in with an old ID token")
				}
			})
		})
	}
}

func TestResendsARefusedIDToken(t *testing.T) {
	run(t, nil, func(t *testing.T, w *world) {
		w.set(func() { w.signInErr = errRefused })
		w.after(2 * time.Hour)
		w.set(func() { w.signInErr = nil }) // the policy accepts it again
		w.after(7 * time.Minute)
		w.wantSaved(t, 2)
	})
}

func TestFirstSignIn(t *testing.T) {
	run(t, func(w *world) { w.signInErr = errRefused }, func(t *testing.T, w *world) {
		if err := <-w.done; err != errRefused {
			t.Errorf("Run returned %v, want the refusal", err)
		}
	})
	for name, prepare := range map[string]func(*world){
		"no file yet": func(w *world) { w.readErr = errFile },
		"outage":      func(w *world) { w.signInErr = errOutage },
		"unreachable": func(w *world) { w.signInErr = &client.UnreachableError{} },
		"expired ID token": func(w *world) {
			w.idToken = jwt(-time.Minute)
			w.signInErr = errRefused
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, prepare, func(t *testing.T, w *world) {
				w.after(time.Minute)
				if len(w.failures) == 0 || !w.failures[0].First {
					t.Errorf("got the failures %+v", w.failures)
				}
				w.set(func() {
					w.readErr = nil
					w.signInErr = nil
					w.idToken = jwt(time.Hour)
				})
				w.after(longestRetry)
				w.wantSaved(t, 1)
			})
		})
	}
}

func TestReplacesARevokedToken(t *testing.T) {
	run(t, nil, func(t *testing.T, w *world) {
		w.set(func() { w.revoked = w.saved[0].Token })
		w.after(checkEvery)
		w.wantSaved(t, 2)
		if len(w.warnings) != 1 {
			t.Errorf("got the warnings %q, want one", w.warnings)
		}
	})
}

func TestRenewsWhenAsked(t *testing.T) {
	run(t, nil, func(t *testing.T, w *world) {
		w.set(func() { w.signInErr = errRefused })
		w.asked <- struct{}{}
		synctest.Wait()
		w.set(func() { w.signInErr = nil })
		w.asked <- struct{}{} // skips the pause after the refusal
		synctest.Wait()
		w.wantSaved(t, 1) // the followers get a second
		w.after(time.Second)
		w.wantSaved(t, 2)
		w.after(29 * time.Minute)
		w.wantSaved(t, 2)
	})
}
