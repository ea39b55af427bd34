package pipeline

import (
	"bytes"
	"slices"
	"testing"

	"github.com/exonode/exonode/node/nodeapi"
)

// FuzzTokens: what a peer sends breaks nothing, and what is read is what was written.
func FuzzTokens(f *testing.F) {
	f.Add("", "", "", []byte{})
	f.Add("a", "", "b", []byte{1, 1, 'a', 1, 0, 2})
	f.Add("exo_a_b", "exo_a_b", "exo_c_d", []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1})
	f.Fuzz(func(t *testing.T, a, b, c string, forged []byte) {
		want := []nodeapi.Secret{nodeapi.Secret(a), nodeapi.Secret(b), nodeapi.Secret(c)}
		items := make([]*item, len(want))
		for i := range want {
			items[i] = &item{token: want[i]}
		}
		encoded := appendTokens([]byte("place"), items)
		if a+b+c == "" {
			if string(encoded) != "place" {
				t.Fatalf("no tokens are written as %x", encoded)
			}
		} else {
			part, rest, err := cutTokens(append(encoded[5:], "command"...))
			if err != nil || !bytes.Equal(rest, []byte("command")) {
				t.Fatalf("%x, %v", rest, err)
			}
			if got, err := readTokens(part, len(want)); err != nil || !slices.Equal(got, want) {
				t.Fatalf("%d tokens, %v", len(got), err)
			}
			if _, err := readTokens(part, len(want)+1); err == nil {
				t.Fatal("an event more than tokens")
			}
		}
		if part, _, err := cutTokens(forged); err == nil {
			_, _ = readTokens(part, 3)
		}
		_, _ = readTokens(forged, 3)
	})
}
