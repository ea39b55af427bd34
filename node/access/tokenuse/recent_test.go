package tokenuse

import (
	"testing"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/upkeep/runout"
)

// TestUseNearTheEnd checks that the last use of a token of an hour is known to within seconds, on every member.
func TestUseNearTheEnd(t *testing.T) {
	c := newChain()
	a := start(t, c, nil)
	b := start(t, c, a)
	began := c.now
	token := c.issue("hour", c.now.Add(time.Hour).UnixNano())
	for range 50 * 60 {
		a.Note(token, c.now)
		c.pass(time.Second)
	}
	a.flush()
	b.Sync(t.Context())
	u := b.Uses()(&token)
	if !u.First.Equal(began) || c.now.Sub(u.Last) > 11*time.Second || u.Unrecorded.Before(c.now) {
		t.Errorf("at %v: %+v", c.now, u)
	}
	// Version 0.4.0 passes records on without the first use.
	b.Add(Record{Tokens: map[string]use{token.ID: {Issued: token.Sequence, At: c.now.UnixNano()}}})
	if u := b.Uses()(&token); !u.First.Equal(began) || !u.Last.Equal(c.now) {
		t.Errorf("after an older node's record: %+v", u)
	}
}

func TestCertificateSeenLast(t *testing.T) {
	c := newChain()
	a := start(t, c, nil)
	old := runout.Period{From: c.now, Until: c.now.Add(90 * day)}
	a.NoteCertificate("cert", old, c.now) // its registration waits for approval
	a.NoteCertificate("rejected", old, c.now)
	c.pass(day)
	token := c.issue("cert", 0)
	renewed := runout.Period{From: c.now, Until: c.now.Add(90 * day)}
	for _, shown := range []runout.Period{old, renewed, old} { // one host still has the old one
		c.pass(40 * day)
		a.NoteCertificate("cert", shown, c.now)
		if got := a.Uses()(&token).Certificate; got != shown {
			t.Errorf("got %v, want %v", got, shown)
		}
	}
	if _, kept := a.Get().Certificates["rejected"]; kept {
		t.Error("the record keeps a certificate that was never registered")
	}
}

func TestSuccessionOutlastsTheSuccessor(t *testing.T) {
	c := newChain()
	a := start(t, c, nil)
	old := c.issue("old", 0)
	next := c.issue("next", 0)
	other := c.issue("other", 0)
	c.tokens[2].Principal = "someone else"
	a.Note(old, c.now)
	c.pass(time.Minute)
	switched := c.now
	a.Note(next, c.now)
	c.pass(time.Minute)
	c.tokens = []gates.Token{old, c.tokens[2]} // next is revoked
	a.Note(other, c.now)
	if got := a.Uses()(&old).Succeeded; !got.Equal(switched) {
		t.Errorf("it was succeeded at %v, want %v", got, switched)
	}
}

// TestIdle checks that a token isn't idle while any member sees it in use, although it is far from its end.
func TestIdle(t *testing.T) {
	c := newChain()
	a := start(t, c, nil)
	b := start(t, c, a)
	old := c.issue("old", 0)
	next := c.issue("next", 0)
	idle := func() time.Duration {
		a.flush()
		all, err := b.TokenUse(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return all[old.ID].Idle
	}
	a.Note(old, c.now)
	c.pass(10 * time.Minute)
	if got := idle(); got != 0 {
		t.Errorf("before its successor is used, it is idle for %v", got)
	}
	b.Note(next, c.now)
	b.Sync(t.Context())
	for range 30 { // one host still has the old token
		c.pass(time.Minute)
		a.Note(old, c.now)
		if got := idle(); got != 0 {
			t.Fatalf("right after a use, it is idle for %v", got)
		}
	}
	c.pass(10 * time.Minute)
	if got := idle(); got < 9*time.Minute || got > 10*time.Minute {
		t.Errorf("ten minutes after its last use, it is idle for %v", got)
	}
}
