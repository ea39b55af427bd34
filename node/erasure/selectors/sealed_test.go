package selectors

import (
	"bytes"
	"maps"
	"slices"
	"testing"

	"github.com/exonode/exonode/chain"
)

func TestSelectorIsGoneWithAnyAnchor(t *testing.T) {
	var anchors []*chain.Entry
	for _, envelope := range []string{"first", "second", "third"} {
		anchors = append(anchors, &chain.Entry{Record: chain.Record{Envelope: []byte(envelope)}})
	}
	selection := map[string]string{"workspace": "north", "person": "Zoë Müller"}
	sealed, err := Seal(selection, 9, anchors)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := sealed.open(anchors); err != nil || !maps.Equal(got, selection) || bytes.Contains(sealed.Box, []byte("Müller")) {
		t.Fatalf("got %v, %v from %q", got, err, sealed.Box)
	}
	for i := range anchors {
		left := slices.Clone(anchors)
		left[i] = new(chain.Entry)
		if got, err := sealed.open(left); err == nil {
			t.Errorf("without anchor %d, it reads %v", i, got)
		}
	}
	other, err := Seal(map[string]string{"workspace": "north", "person": "Al"}, 9, anchors)
	if err != nil || len(other.Box) != len(sealed.Box) || bytes.Equal(other.Box[:nonceSize], sealed.Box[:nonceSize]) {
		t.Errorf("another name gives another length, or the same nonce: %v", err)
	}
}
