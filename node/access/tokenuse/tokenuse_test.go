//level:full

package tokenuse

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/sharedfile"
)

const day = 24 * time.Hour

// fakeChain has one entry per token, and a clock that the test sets.
type fakeChain struct {
	now    time.Time
	tokens []gates.Token
	times  []int64
}

func (c *fakeChain) Now() time.Time                  { return c.now }
func (c *fakeChain) Tokens() ([]gates.Token, uint64) { return c.tokens, uint64(len(c.times)) }
func (c *fakeChain) TimeOf(_ context.Context, seq uint64) (int64, error) {
	return c.times[seq], nil
}
func (c *fakeChain) pass(d time.Duration) { c.now = c.now.Add(d) }

func (c *fakeChain) issue(id string, expires int64) gates.Token {
	t := gates.Token{ID: id, Expires: expires, Sequence: uint64(len(c.times))}
	c.tokens, c.times = append(c.tokens, t), append(c.times, c.now.UnixNano())
	return t
}

func newChain() *fakeChain { return &fakeChain{now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)} }

// start returns the tracker of a node that starts now. peer may be nil.
func start(t *testing.T, c *fakeChain, peer *Tracker) *Tracker {
	tracker := Open(sharedfile.Config[Record]{
		Path: filepath.Join(t.TempDir(), "tokens.json"), Log: slog.New(slog.DiscardHandler),
		Peers: func() []string {
			if peer == nil {
				return nil
			}
			return []string{"peer"}
		},
		Exchange: func(_ context.Context, _ string, mine Record) (Record, error) { return peer.Add(mine), nil },
	}, c)
	tracker.Begin(0)
	return tracker
}

func wantForgotten(t *testing.T, tracker *Tracker, want ...string) {
	t.Helper()
	var got []string
	for _, token := range tracker.Forgotten(t.Context()) {
		got = append(got, token.ID)
	}
	if !slices.Equal(got, want) {
		t.Errorf("forgotten tokens: %v, want %v", got, want)
	}
}

func wantUse(t *testing.T, tracker *Tracker, id string, want nodeapi.TokenUse) {
	t.Helper()
	if all, err := tracker.TokenUse(t.Context()); err != nil || all[id] != want {
		t.Errorf("use of %s: %+v, %v; want %+v", id, all[id], err, want)
	}
}

func TestForgotten(t *testing.T) {
	c := newChain()
	a := start(t, c, nil)
	c.issue("never", 0)
	c.issue("expires", c.now.Add(1000*day).UnixNano())
	used := c.issue("used", 0)
	c.pass(10 * day)
	c.issue("later", 0)
	b := start(t, c, a) // a new member doesn't restart the count
	c.pass(10 * day)
	a.Note(used, c.now)

	c.pass(70*day - time.Second)
	wantForgotten(t, b)
	c.pass(time.Second)
	wantForgotten(t, b, "never")
	c.pass(10 * day)
	wantForgotten(t, b, "never", "later")
	c.pass(10 * day)
	wantForgotten(t, b, "never", "used", "later")
	a.Note(used, c.now)
	wantForgotten(t, b, "never", "later")
}

func TestUpgrade(t *testing.T) {
	c := newChain()
	c.issue("old", 0)
	c.pass(365 * day)
	a := start(t, c, nil)
	c.issue("new", 0)
	wantUse(t, a, "old", nodeapi.TokenUse{UnknownBefore: c.now.UnixNano()})
	wantUse(t, a, "new", nodeapi.TokenUse{})
	c.pass(89 * day)
	wantForgotten(t, a)
	c.pass(day)
	wantForgotten(t, a, "old", "new")
}

func TestLastUse(t *testing.T) {
	c := newChain()
	a := start(t, c, nil)
	b := start(t, c, a)
	cert, first := c.issue("cert", 0), c.now
	a.Note(cert, c.now)
	c.pass(resolution - time.Second)
	a.Note(cert, c.now)
	wantUse(t, b, "cert", nodeapi.TokenUse{Last: first.UnixNano()})
	c.pass(time.Second)
	a.Note(cert, c.now)
	wantUse(t, b, "cert", nodeapi.TokenUse{Last: c.now.UnixNano()})

	c.tokens = nil
	c.issue("cert", 0) // registered again
	wantUse(t, b, "cert", nodeapi.TokenUse{})

	c.tokens = nil
	kept := a.Add(Record{Tokens: map[string]use{"ahead": {Issued: 99, At: 1}}}).Tokens
	if _, ok := kept["ahead"]; !ok || len(kept) != 1 {
		t.Errorf("kept %v, want only the token that this node doesn't know yet", kept)
	}
}
