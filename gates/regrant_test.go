package gates_test

import (
	"errors"
	"testing"

	"github.com/exonode/exonode/gates"
)

func regrantOf(principal string, roles ...gates.Role) gates.Regrant {
	return gates.Regrant{Principal: principal, Roles: roles, TokenID: "newtoken", TokenHash: hexOf([32]byte{2}), PublicKey: hexOf(public("new"))}
}

// TestRegrantChangesOnlyItsPrincipal checks that a recovery ends lost credentials, and gives other people nothing back.
func TestRegrantChangesOnlyItsPrincipal(t *testing.T) {
	s := after(t, staffed(t, gates.Staging),
		suspend("jane", "olga", "workspace=prod", "", 0), suspend("jane", "anna", "", "", 0), disown("lena", "lena", "lena"))
	s, err := s.Regranted(regrantOf("olga", gates.Operator), 20)
	if err != nil {
		t.Fatal(err)
	}
	if list := s.Suspensions(); len(list) != 1 || list[0].Principal != "anna" {
		t.Errorf("the suspensions are %+v, want only anna's", list)
	}
	for key, valid := range map[string]bool{"olga": false, "new": true, "anna": true, "lena": false} {
		if k, known := s.Key(keyID(key)); !known || k.Revoked == valid {
			t.Errorf("key %s is %+v, want valid: %t", key, k, valid)
		}
	}
	for id, valid := range map[string]bool{"olgatoken": false, "newtoken": true, "annatoken": true} {
		if _, known := s.Token(id); known != valid {
			t.Errorf("token %s is known: %t", id, known)
		}
	}
}

func TestRegrantRefuses(t *testing.T) {
	s := staffed(t, gates.Production)
	badHash := regrantOf("olga")
	badHash.TokenHash = "00"
	badKey := regrantOf("olga")
	badKey.PublicKey = "00"
	for name, g := range map[string]gates.Regrant{
		"a second branch": regrantOf("olga", gates.Judge),
		"an unknown role": regrantOf("olga", "king"),
		"a short hash":    badHash,
		"a short key":     badKey,
	} {
		if _, err := s.Regranted(g, 20); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if _, err := genesis(t, gates.Development).Regranted(regrantOf("olga", gates.Operator), 20); !errors.Is(err, gates.ErrOpen) {
		t.Errorf("in an open chain: %v", err)
	}
}
