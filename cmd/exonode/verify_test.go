package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
)

// alterVerdicts implements `alter OUT IN N…`. It copies an export, changes the effect in the given
// verdicts (counted from 1), and links the following entries anew, so that every hash is valid.
func alterVerdicts(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 3 {
		ts.Fatalf("usage: alter OUT IN N…")
	}
	verdicts := 0
	out, err := relink(ts.MkAbs(args[1]), math.MaxUint64, func(h *chain.Header, _ *chain.Record) {
		if h.Verdict != nil {
			if verdicts++; slices.Contains(args[2:], fmt.Sprint(verdicts)) {
				h.Verdict.Effective[0]++
			}
		}
	})
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), out, 0o600))
}

// relink copies the first entries of an export with changes, and links them anew, so that every
// hash is valid.
func relink(path string, size uint64, change func(*chain.Header, *chain.Record)) ([]byte, error) {
	in, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	r, err := export.NewReader(in)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	info := r.Info()
	info.To = min(info.To, size)
	w, err := export.NewWriter(&out, export.Binary, info)
	if err != nil {
		return nil, err
	}
	var previous chain.Hash
	for rec, err := range r.Records(context.Background(), 0, info.To) {
		if err != nil {
			return nil, err
		}
		h, err := chain.DecodeHeader(rec.Header)
		if err != nil {
			return nil, err
		}
		h.Previous = previous
		change(&h, &rec)
		if rec.Header, err = h.MarshalBinary(); err != nil {
			return nil, err
		}
		previous = chain.HeaderHash(rec.Header)
		if err := w.Write(&rec); err != nil {
			return nil, err
		}
	}
	err = w.Close()
	return out.Bytes(), err
}

// TestForgedEvents checks events that no cluster would have committed, although every hash and
// every verdict is valid.
func TestForgedEvents(t *testing.T) {
	const entry = 60
	for name, test := range map[string]struct {
		change func(*chain.Header, *chain.Envelope)
		want   string
	}{
		"none":              {func(*chain.Header, *chain.Envelope) {}, ""},
		"an id again":       {func(h *chain.Header, _ *chain.Envelope) { h.ID = "a1" }, "its event has the workspace, source and id of entry 36"},
		"an unknown kind":   {func(h *chain.Header, _ *chain.Envelope) { h.Kind, h.SchemaVersion = "artifact.stored", 0 }, `unknown kind: "artifact.stored"`},
		"another payload":   {func(_ *chain.Header, e *chain.Envelope) { e.Payload = []byte(`{"hash":"abc","size":"3"}`) }, `field "size": want integer, got string`},
		"a missing payload": {func(_ *chain.Header, e *chain.Envelope) { e.Payload = nil }, "got no payload"},
	} {
		t.Run(name, func(t *testing.T) {
			forged, err := relink("testdata/released/51b0d3d/chain.bin", entry+1, func(h *chain.Header, rec *chain.Record) {
				if h.Sequence != entry {
					return
				}
				envelope, err := chain.DecodeEnvelope(rec.Envelope)
				if err != nil {
					t.Fatal(err)
				}
				test.change(h, &envelope)
				if rec.Envelope, err = envelope.MarshalBinary(); err != nil {
					t.Fatal(err)
				}
				h.Envelope.Hash, h.Envelope.Size = chain.EnvelopeHash(rec.Envelope), uint64(len(envelope.Payload))
			})
			if err != nil {
				t.Fatal(err)
			}
			r, err := export.NewReader(bytes.NewReader(forged))
			if err != nil {
				t.Fatal(err)
			}
			v := (&app{stderr: io.Discard}).verify(t.Context(), &target{source: r, export: r})
			switch {
			case v.err != nil:
				t.Fatal(v.err)
			case test.want == "" && !v.OK:
				t.Errorf("it is not verified: %+v", v.Bad)
			case test.want != "" && (v.OK || len(v.AllBad) != 1 || *v.Bad.Sequence != entry || !strings.Contains(v.Bad.Problem, test.want)):
				t.Errorf("found %+v, want %q of entry %d", v.AllBad, test.want, entry)
			}
		})
	}
}

// TestBadEntries checks that the text names the first bad entries and the last one, which ended
// verification, and counts them all.
func TestBadEntries(t *testing.T) {
	v := new(verification)
	for seq := range uint64(100) {
		v.found(&seq, "check", errors.New("no"))
	}
	missing := uint64(7)
	v.found(&missing, "envelope", errors.New("missing"))
	text := render(v.print)
	if strings.Count(text, "problem") != maxBad+1 || !strings.Contains(text, "entry 7 (envelope)") || !strings.Contains(text, "entry 99 (check)") || !strings.Contains(text, "101 are bad") {
		t.Error(text)
	}
}

// TestManyBad checks that maxNamed bad entries are named, and always the one that ended
// verification. The rest is counted.
func TestManyBad(t *testing.T) {
	for _, end := range []uint64{7, 5000, 20_000} {
		v := new(verification)
		for seq := range uint64(10_000) {
			v.found(&seq, "check", errors.New("no"))
		}
		v.found(&end, "envelope", errors.New("missing"))
		named := slices.ContainsFunc(v.AllBad, func(b badView) bool { return b.Part == "envelope" })
		if !named || len(v.AllBad) != maxNamed+1 || v.MoreBad != 10_000-maxNamed || *v.AllBad[500].Sequence > 500 {
			t.Errorf("%d: %d are named, %d more", end, len(v.AllBad), v.MoreBad)
		}
		if text := render(v.print); !strings.Contains(text, "10001 are bad: -o json names 1001\n") {
			t.Error(text)
		}
	}
}
