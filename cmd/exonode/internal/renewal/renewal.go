// Package renewal keeps a service signed in. It starts a new session when half of the current one has passed, or
// when the cluster has ended it early.
//
// It never revokes a session: a client may still be using the previous token, which then expires by itself.
package renewal

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/network/idtoken"
	"github.com/exonode/exonode/internal/timing/backoff"
)

const (
	// checkEvery is the interval for asking whether the cluster has ended the session early.
	checkEvery = 10 * time.Second
	// The pause after a failure doubles from firstRetry to longestRetry.
	firstRetry, longestRetry = time.Second, 30 * time.Second
	// The chain records refused sign-ins. So the time before refused tokens are sent again doubles from firstResend
	// to longestResend.
	firstResend, longestResend = 15 * time.Second, 5 * time.Minute
)

// Cluster is the cluster at which a service signs in. Each call must end within a time limit.
type Cluster interface {
	// SignIn starts a session.
	SignIn(ctx context.Context, tokens idtoken.Tokens) (client.SignedIn, error)
	// Time returns the cluster's time, just after the sign-in that gave the token.
	Time(ctx context.Context, token string) (time.Time, error)
	// Ended reports whether the cluster refuses a token. It returns false if the cluster doesn't answer.
	Ended(ctx context.Context, token string) bool
}

// Config is what Run needs. Run calls all functions on its own goroutine.
type Config struct {
	Cluster Cluster
	// Read returns the provider's current tokens.
	Read func() (idtoken.Tokens, error)
	// Save hands a session to the service. After an error, Run calls it again.
	Save func(context.Context, client.SignedIn) error
	// Failed learns of each failed attempt.
	Failed func(Failure)
	// Warn learns of anything else that an operator should know.
	Warn func(text string)
	// Asked receives a value if the session is to be renewed at once.
	Asked <-chan struct{}
	// Wall returns the time of day.
	Wall func() time.Time
}

// Failure is a failed attempt to sign in, or to save the token.
type Failure struct {
	Err error
	// First is set if the service has had no session yet.
	First bool
	// Left is the time until the service's session ends, or 0 if it has no valid session.
	Left time.Duration
}

// Run keeps the service signed in until ctx ends, and then returns nil. It returns an error only if the cluster
// refuses the first sign-in, and waiting for another ID token won't help.
func Run(ctx context.Context, cfg Config) error {
	r := &renewer{Config: cfg, resends: backoff.Delays{First: firstResend, Max: longestResend, Rand: rand.Float64}}
	for ctx.Err() == nil {
		if err := r.step(ctx); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(r.tick()):
		case <-cfg.Asked:
			r.hurry()
		}
	}
	return nil
}

type renewer struct {
	Config
	// current is the session that the service has, and unsaved a newer one that it hasn't got yet. Both may be nil.
	current, unsaved *session
	// length is that of the newest session that the cluster's time has measured, or 0.
	length  time.Duration
	asked   bool
	checkAt time.Time

	failures int // in a row
	retryAt  time.Time
	refused  refusal
	resends  backoff.Delays
}

// refusal is the cluster's last refusal of a sign-in.
type refusal struct {
	tokens   idtoken.Tokens
	err      error
	resendAt time.Time
}

// tick returns the time between two steps. One long timer wouldn't notice that the machine was suspended.
func (r *renewer) tick() time.Duration {
	if r.current == nil {
		return time.Second
	}
	return min(time.Second, r.current.length/20)
}

// hurry makes the next step sign in.
func (r *renewer) hurry() {
	r.asked = true
	r.retryAt = time.Time{}
	r.refused = refusal{}
}

// step renews the session if that is due.
func (r *renewer) step(ctx context.Context) error {
	r.check(ctx)
	due := r.asked || r.current.due(r.Wall())
	if !due || time.Now().Before(r.retryAt) {
		return nil
	}
	err := r.renew(ctx)
	switch {
	case ctx.Err() != nil:
	case err == nil:
		r.asked = false
		r.failures = 0
		r.checkAt = time.Now().Add(checkEvery)
	case r.hopeless(err):
		return err
	default:
		r.Failed(Failure{Err: err, First: r.current == nil, Left: r.current.left(r.Wall())})
		r.retryAt = time.Now().Add(r.pause())
		r.failures++
	}
	return nil
}

// check notices if the token was revoked, or if its item in the policy has changed.
func (r *renewer) check(ctx context.Context) {
	if r.current.left(r.Wall()) == 0 || time.Now().Before(r.checkAt) {
		return
	}
	if r.Cluster.Ended(ctx, r.current.Token) {
		r.current.ended = true
		r.Warn(fmt.Sprintf("the cluster no longer accepts token %s; signing in again", r.current.TokenID))
	}
	r.checkAt = time.Now().Add(checkEvery)
}

// hopeless reports whether the first sign-in has failed for good. A platform will replace an expired ID token.
func (r *renewer) hopeless(err error) bool {
	return r.current == nil && errors.Is(err, r.refused.err) && !idtoken.Expired(r.refused.tokens.ID, r.Wall())
}

// pause returns the time until the next attempt. A short session gets several attempts, too.
func (r *renewer) pause() time.Duration {
	longest := longestRetry
	if r.current.left(r.Wall()) > 0 {
		longest = min(longest, max(firstRetry, r.current.length/20))
	}
	return backoff.Delay(firstRetry, longest, r.failures)
}

// renew gives the service a new session. If only saving has failed, it doesn't sign in again.
func (r *renewer) renew(ctx context.Context) error {
	if r.unsaved.due(r.Wall()) {
		next, err := r.signIn(ctx)
		if err != nil {
			return err
		}
		r.unsaved = next
	}
	// A follower refuses the new token until it has applied the sign-in. Meanwhile, the previous token still works.
	if r.current.left(r.Wall()) > r.tick() {
		if err := backoff.Sleep(ctx, r.tick()); err != nil {
			return err
		}
	}
	if err := r.Save(ctx, r.unsaved.SignedIn); err != nil {
		return err
	}
	r.current = r.unsaved
	r.unsaved = nil
	return nil
}

// signIn starts a session with the provider's current tokens, unless the cluster has just refused those.
func (r *renewer) signIn(ctx context.Context) (*session, error) {
	tokens, err := r.Read()
	if err != nil {
		return nil, err
	}
	if tokens == r.refused.tokens && time.Now().Before(r.refused.resendAt) {
		return nil, r.refused.err
	}
	next := &session{began: time.Now(), beganWall: r.Wall()}
	next.SignedIn, err = r.Cluster.SignIn(ctx, tokens)
	if refuses(err) {
		r.refused = refusal{tokens: tokens, err: err, resendAt: time.Now().Add(r.resends.Next())}
	}
	if err != nil {
		return nil, err
	}
	r.refused = refusal{}
	r.resends.Reset()
	next.length = r.measure(ctx, next.SignedIn)
	return next, nil
}

// measure returns the length of a new session. It prefers the cluster's clock, since ours may be wrong.
func (r *renewer) measure(ctx context.Context, in client.SignedIn) time.Duration {
	now, err := r.Cluster.Time(ctx, in.Token)
	if err == nil {
		r.length = max(in.Expires.Sub(now), time.Second)
	}
	if r.length > 0 {
		return r.length
	}
	if ctx.Err() == nil {
		r.Warn(fmt.Sprintf("failed to read the cluster's time, so this machine's clock decides when to renew: %v", err))
	}
	if left := in.Expires.Sub(r.Wall()); left > 0 {
		return left
	}
	return time.Minute // our clock is far ahead
}
