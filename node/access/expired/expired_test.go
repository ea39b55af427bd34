package expired

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/sharedfile"
)

const day = 24 * time.Hour

// fakeChain is a Chain that a test changes.
type fakeChain struct {
	now     time.Time
	covered int64
	tokens  []gates.Token
	revoked []string
}

func (c *fakeChain) Now() time.Time                                            { return c.now }
func (c *fakeChain) Covered() int64                                            { return c.covered }
func (c *fakeChain) Tokens() ([]gates.Token, uint64)                           { return c.tokens, 1 }
func (c *fakeChain) TokensChanged() <-chan struct{}                            { return nil }
func (c *fakeChain) Revoked(context.Context, uint64, uint64) ([]string, error) { return c.revoked, nil }

// change sets the chain's tokens, and lets the keeper follow.
func (c *fakeChain) change(t *testing.T, k *Keeper, tokens ...gates.Token) {
	slices.SortFunc(tokens, func(a, b gates.Token) int { return strings.Compare(a.ID, b.ID) })
	c.tokens = tokens
	if err := k.step(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T) (*Keeper, *fakeChain) {
	c := &fakeChain{now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
	c.covered = c.now.Add(-time.Hour).UnixNano()
	cfg := sharedfile.Config[Record]{Path: filepath.Join(t.TempDir(), "expired.json"), Peers: func() []string { return nil }, Log: slog.New(slog.DiscardHandler)}
	return Open(cfg, c), c
}

func (c *fakeChain) token(id string, expiresIn time.Duration) gates.Token {
	return gates.Token{ID: id, Principal: "shop", By: "ann", Hash: [32]byte{1}, Expires: c.now.Add(expiresIn).UnixNano(), Sequence: 5}
}

func (c *fakeChain) session(id string, expiresIn time.Duration) gates.Token {
	t := c.token(id, expiresIn)
	t.By = ""
	t.Name = "sign-in"
	return t
}

func knows(k *Keeper, id string) bool {
	_, ok := k.Lookup(gates.State{}, id)
	return ok
}

func TestOnlyLapsedTokensAreRemembered(t *testing.T) {
	k, c := open(t)
	lapsed := c.token("lapsed", -2*time.Hour)
	c.change(t, k, lapsed, c.session("session", -time.Minute),
		c.token("live", time.Hour), c.session("live session", time.Hour), c.token("replaced by a judge", -time.Minute),
		c.token("revoked", -2*time.Hour), c.session("revoked session", -time.Minute))
	c.revoked = []string{"revoked", "revoked session"}
	c.change(t, k)
	c.now = c.now.Add(day)
	var ids []string
	for _, token := range k.With(nil) {
		ids = append(ids, token.ID)
	}
	if !slices.Equal(ids, []string{"lapsed", "session"}) || knows(k, "revoked") || knows(k, "live") {
		t.Errorf("the keeper has %q", ids)
	}
	if got, _ := k.Lookup(gates.State{}, "lapsed"); got != lapsed {
		t.Errorf("got %+v, want %+v", got, lapsed)
	}
	c.now = c.now.Add(-2 * day)
	if knows(k, "lapsed") {
		t.Error("a clock that goes back revives the token")
	}
}

func TestTokenStaysWhileItIsTried(t *testing.T) {
	k, c := open(t)
	tried := c.token("tried", -day)
	c.change(t, k, tried, c.token("forgotten", -day))
	c.change(t, k)
	for range 3 {
		c.now = c.now.Add(29 * day)
		k.Tried(tried, c.now)
	}
	if !knows(k, "tried") || knows(k, "forgotten") {
		t.Errorf("the keeper has %v", k.Get())
	}
	peers := k.Get()
	if err := k.Revoke(t.Context(), tried); err != nil {
		t.Fatal(err)
	}
	k.Add(peers)
	if knows(k, "tried") {
		t.Error("a peer's record undoes the revocation")
	}
}

func TestCertificateThatIsRegisteredAgain(t *testing.T) {
	k, c := open(t)
	c.change(t, k, c.token("cert", -day))
	again := gates.Token{ID: "cert", Principal: "shop", By: "ann", Sequence: 9}
	c.change(t, k, again)
	c.change(t, k)
	if knows(k, "cert") {
		t.Error("the earlier registration outlives the revocation of the later one")
	}
}

func TestBusyPrincipalDisplacesNoOther(t *testing.T) {
	k, c := open(t)
	rare := c.token("rare", -day)
	rare.Principal = "monthly"
	c.change(t, k, rare)
	var sessions []gates.Token
	for i := range 2 * maxTokens {
		sessions = append(sessions, c.session(fmt.Sprint(i), -time.Minute))
	}
	c.change(t, k, sessions...)
	c.now = c.now.Add(time.Hour)
	c.change(t, k)
	if !knows(k, "rare") || len(k.Get()) != maxTokens {
		t.Errorf("the keeper has %d tokens; it knows the rare one: %t", len(k.Get()), knows(k, "rare"))
	}
}

func TestTokenIsKnownWhileItIsDropped(t *testing.T) {
	k, c := open(t)
	c.change(t, k, c.token("lapsed", -2*time.Hour), c.token("revoked", time.Hour))
	c.tokens = nil // the keeper hasn't followed yet
	if !knows(k, "lapsed") || knows(k, "revoked") {
		t.Errorf("it knows the lapsed token: %t, the revoked one: %t", knows(k, "lapsed"), knows(k, "revoked"))
	}
	if got := k.With(nil); len(got) != 1 || got[0].ID != "lapsed" {
		t.Errorf("it lists %v", got)
	}
}
