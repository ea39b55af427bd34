// Package renew keeps a client's token, certificate and authorities current. It tries each replacement at the
// server before the client gets it. All commands use it, and Go programs do through client/credentials.
package renew

import (
	"context"
	"crypto/tls"
	"errors"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/network/certfile"
	"github.com/exonode/exonode/internal/timing/backoff"
)

const (
	// longestPause is the longest time between trials of a refused replacement. The chain records refusals, and
	// a node limits them per host.
	longestPause = 15 * time.Second
	// grace is how long a refused client waits for a replacement, in case it is being written. It checks at
	// intervals of graceStep. The same credential gets no grace again within graceAgain.
	grace, graceStep, graceAgain = 5 * time.Second, 500 * time.Millisecond, time.Minute
	// probeFor limits one probe.
	probeFor = 10 * time.Second
)

// Probe returns nil if a server accepts next, so that it can take the place of current. They may be the same.
// If the server doesn't answer, the error wraps reread.ErrUndecided.
type Probe func(ctx context.Context, next, current *client.Credential) error

// Keeper implements client.Credentials.
type Keeper struct {
	token   *reread.File[string]
	tls     *certfile.Client
	probe   Probe
	current atomic.Pointer[client.Credential]

	// turn holds a value while a goroutine makes a trial or uses the fields below.
	turn  chan struct{}
	tried time.Time
	// refused is the last credential that the client gave up, and deadline the end of its grace.
	refused  *client.Credential
	deadline time.Time
}

// New returns the keeper of files in a set. It tries replacements whenever the set is checked.
func New(set *reread.Set, token *reread.File[string], tls *certfile.Client, probe Probe) *Keeper {
	k := &Keeper{token: token, tls: tls, probe: probe, turn: make(chan struct{}, 1)}
	k.current.Store(&client.Credential{Token: token.Value(), TLS: tls.Config()})
	set.OnCheck(func(ctx context.Context, asked bool) { k.inTurn(ctx, func() { k.try(ctx, asked) }) })
	return k
}

// Token returns the source of a token in a file. parse returns "" for a file without one, which only the
// first version may be.
func Token(path string, parse func(text string) (string, error)) reread.Source[string] {
	return reread.Source[string]{
		What: "token in " + path, Paths: []string{path}, Trial: true,
		Parse: func(b [][]byte) (string, error) { return parse(string(b[0])) },
		Check: func(token string) error {
			if token == "" {
				return errors.New("the file has no token")
			}
			return nil
		},
	}
}

// Current implements client.Credentials.
func (k *Keeper) Current() *client.Credential { return k.current.Load() }

// Changes reports whether the credential can change.
func (k *Keeper) Changes() bool { return k.token.Changes() || k.tls.Changes() }

// Renew implements client.Credentials.
func (k *Keeper) Renew(ctx context.Context, refused *client.Credential, worked bool) bool {
	for k.Changes() && k.Current() == refused {
		waits := false
		k.inTurn(ctx, func() {
			k.token.Check()
			k.tls.Check()
			k.try(ctx, true)
			if k.refused != refused || time.Since(k.deadline) > graceAgain {
				k.refused = refused
				k.deadline = time.Now().Add(grace)
			}
			waits = worked && k.Current() == refused && time.Now().Before(k.deadline)
		})
		if !waits || backoff.Sleep(ctx, graceStep) != nil {
			break
		}
	}
	return k.Current() != refused
}

// inTurn calls do unless ctx ends first.
func (k *Keeper) inTurn(ctx context.Context, do func()) {
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
		do()
	case <-ctx.Done():
	}
}

// try takes the replacements that work. Unless now is set, the pauses between trials double.
func (k *Keeper) try(ctx context.Context, now bool) {
	if k.Current().AwaitedFile != "" {
		k.takeFirst()
		return
	}
	found := k.token.Waiting()
	if other := k.tls.Waiting(); other.After(found) {
		found = other
	}
	if found.IsZero() || !now && time.Since(k.tried) < min(k.tried.Sub(found), longestPause) {
		return
	}
	k.tried = time.Now()
	current := k.Current()
	_ = k.token.Try(func(token string) error { // Try reports the outcome
		return k.tls.Try(func(cfg *tls.Config) error {
			ctx, cancel := context.WithTimeout(ctx, probeFor)
			defer cancel()
			return k.probe(ctx, &client.Credential{Token: token, TLS: cfg}, current)
		})
	})
	if next := (client.Credential{Token: k.token.Value(), TLS: k.tls.Config()}); next != *current {
		k.current.Store(&next)
	}
}
