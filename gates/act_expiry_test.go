package gates_test

import (
	"errors"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

// TestExpiryEndsOnlyItsGrant checks that every lost role has an entry that names it.
func TestExpiryEndsOnlyItsGrant(t *testing.T) {
	s := after(t, founded(t, gates.Staging), lends("dan", gates.Reader, time.Hour), lends("eve", gates.Reader, time.Hour))
	s = passed(t, s, now+int64(time.Hour))
	expiry := func(seq int64) act {
		return act{by: "node:n1", kind: catalog.KindGovernanceGrantExpire, payload: catalog.GovernanceGrantExpire{Principal: "dan", GrantSeq: seq}}
	}
	if err := expiry(8).try(t, s); !errors.Is(err, gates.ErrUnknown) {
		t.Errorf("the expiry of another entry's grant: %v", err)
	}
	s = after(t, s, expiry(7))
	if s.Has("dan", gates.Reader) || !s.Has("eve", gates.Reader) {
		t.Errorf("the grants are %+v, want eve's but not dan's", s.Grants())
	}
}

// TestTemporaryGrantCanBeShortened checks that a second grant replaces a temporary one.
func TestTemporaryGrantCanBeShortened(t *testing.T) {
	s := after(t, founded(t, gates.Staging), lends("dan", gates.Reader, time.Hour), lends("dan", gates.Reader, time.Minute))
	if got, want := s.Due().Next, now+int64(time.Minute); got != want {
		t.Errorf("the grant ends at %d, want %d", got, want)
	}
}

// TestTemporaryHolderIsNoSuccessor revokes the last permanent legislator.
func TestTemporaryHolderIsNoSuccessor(t *testing.T) {
	s := after(t, staffed(t, gates.Staging), approved(lends("jane", gates.Legislator, time.Hour)))
	if err := approved(revoke("olga", "lena", gates.Legislator, "")).proposed(t, s); !errors.Is(err, gates.ErrLastHolder) {
		t.Errorf("got %v, want %v", err, gates.ErrLastHolder)
	}
}

// TestExpiredTokenIsNoSuccessor revokes a token of the last operator, whose other token lasts a minute.
func TestExpiredTokenIsNoSuccessor(t *testing.T) {
	before := after(t, staffed(t, gates.Production), issue("olga", "olgaother", "olga", 60))
	revoked := after(t, before, end("olga", "olgatoken"))
	for later, want := range map[time.Duration]error{time.Second: nil, time.Hour: gates.ErrLastHolder} {
		if err := revoked.KeepsHolders(before, "olga", now+int64(later)); !errors.Is(err, want) {
			t.Errorf("after %v: got %v, want %v", later, err, want)
		}
	}
}
