package search

import (
	"bytes"
	"encoding/base64"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/server/internal/guarded"
)

// FuzzPageToken checks that a token is accepted only if the server created it, and only for the
// same listing.
func FuzzPageToken(f *testing.F) {
	f.Add("agent.*", true, uint64(3), uint64(9), "")
	f.Add("", false, uint64(0), uint64(0), base64.RawURLEncoding.EncodeToString(bytes.Repeat([]byte{1}, bareTokenSize)))
	f.Fuzz(func(t *testing.T, kind string, reverse bool, next, size uint64, forged string) {
		l := Listing{Filter: chain.Filter{Kind: kind}, Reverse: reverse}
		want := page{Next: next, Position: guarded.Position{Size: size, Epoch: size % 3, Bare: size%3 == 0 && reverse}}
		token := l.Token(want)
		got, err := l.parse(token)
		if err != nil || got != want {
			t.Fatalf("parse(token(%+v)) = %+v, %v", want, got, err)
		}
		other := l
		other.Filter.Kind += "x"
		if _, err := other.parse(token); err == nil {
			t.Fatal("another listing took the token")
		}
		if got, err := l.parse(forged); err == nil && l.Token(got) != forged {
			t.Fatalf("%q is another form of %q", forged, l.Token(got))
		}
	})
}

// TestPageTokenCoversEveryFilter checks that a listing refuses the token of one whose filter differs in any field.
func TestPageTokenCoversEveryFilter(t *testing.T) {
	base := Listing{Filter: chain.Filter{Subject: "order/7"}}
	token := base.Token(page{Next: 3, Position: guarded.Position{Size: 9}})
	for _, field := range api.FilterFields() {
		other := base
		switch v := field.Value(&other.Filter).(type) {
		case *string:
			*v += "x"
		case *int64:
			*v++
		case *chain.Decision:
			*v++
		case api.FilterSequence:
			*v.IsSet = true
		}
		if _, err := other.parse(token); err == nil {
			t.Errorf("a listing with another %s took the token", field.Name)
		}
	}
}

// TestPageTokensOfRelease checks that a listing continues during an upgrade. Commit 4c3aa112 issues these tokens.
func TestPageTokensOfRelease(t *testing.T) {
	for want, filter := range map[string]chain.Filter{
		"AgAAAAAAAAADAAAAAAAAAAkAAAAAAAAAAeluGnfWplMLDBGUUzCH1TI": {Workspace: "shop", Kind: "order.*", Source: "till", Principal: "ana", TimeFrom: 1, TimeTo: 2},
		"AgAAAAAAAAADAAAAAAAAAAkAAAAAAAAAARCbC0Rd-IZP4zUIfy9JXlg": {Subject: "order/7", IDPrefix: "r-", Text: "a", Where: "b", Verdict: chain.Warn, EventTimeFrom: 3, EventTimeTo: 4, HasCause: true},
		"AgAAAAAAAAADAAAAAAAAAAkAAAAAAAAAAWbh50wIFZcEfrVTC955eOo": {Actor: "u7"},
	} {
		l := Listing{Filter: filter, From: 1, To: 8, Reverse: true}
		if got := l.Token(page{Next: 3, Position: guarded.Position{Size: 9, Epoch: 1}}); got != want {
			t.Errorf("%+v: got %s, want %s", filter, got, want)
		}
	}
}
