package bench

import (
	"bytes"
	"compress/flate"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/catalog"
)

func TestEventsAreValid(t *testing.T) {
	for _, cell := range []Cell{{}, {Gated: true}, {Mixed: true}} {
		for size := minPayload; size < 300; size++ {
			g := newEvents(cell, "source", size, "seed")
			for range 50 {
				e := g.next()
				err := errors.Join(e.Validate(0), new(catalog.Set).Validate(e.Kind, "application/json", e.Payload))
				if err != nil || len(e.Payload) != size {
					t.Fatalf("a payload of %s with %d bytes is %s: %v", e.Kind, size, e.Payload, err)
				}
			}
		}
	}
}

func TestEventsVary(t *testing.T) {
	const n = 4000
	g := newEvents(Cell{Mixed: true}, "source", 256, "seed")
	again := newEvents(Cell{Mixed: true}, "source", 256, "seed")
	seen := map[string]map[string]bool{"id": {}, "workspace": {}, "kind": {}, "actor": {}, "subject": {}}
	var compressed bytes.Buffer
	w, _ := flate.NewWriter(&compressed, flate.DefaultCompression) // the level is valid
	for range n {
		e := g.next()
		if d := cmp.Diff(e, again.next()); d != "" {
			t.Fatalf("systems get different events:\n%s", d)
		}
		for field, value := range map[string]string{"id": e.ID, "workspace": e.Workspace, "kind": e.Kind, "actor": e.Actor(), "subject": e.Subject} {
			seen[field][value] = true
		}
		_, _ = w.Write(e.Payload) // it writes to memory
	}
	for field, least := range map[string]int{"id": n, "workspace": 100, "kind": 8, "actor": 390, "subject": n * 9 / 10} {
		if len(seen[field]) < least {
			t.Errorf("%d values of %s, want at least %d", len(seen[field]), field, least)
		}
	}
	if err := w.Close(); err != nil || compressed.Len() < 35*n {
		t.Errorf("a payload compresses to %d bytes, which flatters compression; %v", compressed.Len()/n, err)
	}
}
