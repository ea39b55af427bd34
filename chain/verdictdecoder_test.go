package chain_test

import (
	"bytes"
	"iter"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
)

func countingVerdict(gate string, count uint64) *chain.Verdict {
	return &chain.Verdict{
		Gate: gate, Decision: chain.Warn, Revision: 3, Declared: &chain.Effect{7}, Profile: "cel/1", Reasons: []string{"r"},
		Rules:  []chain.RuleOutcome{{ID: "r", Severity: "warning"}},
		Counts: []chain.Count{{Name: "first_time"}, {Name: "rate(5)", Value: count}},
	}
}

func encodeVerdict(t testing.TB, v *chain.Verdict) []byte {
	t.Helper()
	encoded, err := v.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

func sealVerdict(t *testing.T, v *chain.Verdict, decoded *chain.DecodedVerdict) chain.Sealed {
	t.Helper()
	e := &chain.Event{Workspace: "w", Source: "s", ID: "i", Kind: "a.b"}
	sealed, err := chain.Seal(&chain.SealInput{Stamp: 1, Event: e, Principal: "p", Verdict: v, Decoded: decoded})
	if err != nil {
		t.Fatal(err)
	}
	return sealed
}

// checkDecoded fails unless a decoded verdict gives the same entry and layout as the verdict alone.
func checkDecoded(t *testing.T, got chain.DecodedVerdict, want *chain.Verdict) {
	t.Helper()
	if !reflect.DeepEqual(got.Verdict(), want) {
		t.Fatalf("decoded %+v, want %+v", got.Verdict(), want)
	}
	if with, without := sealVerdict(t, got.Verdict(), &got), sealVerdict(t, want, nil); !reflect.DeepEqual(with, without) {
		t.Fatalf("sealed %+v, want %+v", with, without)
	}
}

// TestVerdictDecoder decodes a long series with more gates than the decoder has models, and only then looks at the results.
func TestVerdictDecoder(t *testing.T) {
	var decoder chain.VerdictDecoder
	var got []chain.DecodedVerdict
	var want []*chain.Verdict
	for i := range uint64(500) {
		v := countingVerdict("gate."+string(rune('a'+i%3*(i/100+1))), i*i)
		decoded, err := decoder.Decode(encodeVerdict(t, v))
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, decoded)
		want = append(want, v)
	}
	for i := range got {
		_ = append(got[i].Verdict().Counts, chain.Count{Name: "overwritten"})
	}
	for i := range got {
		checkDecoded(t, got[i], want[i])
	}
}

// TestOnlyCanonicalVerdictsDecode checks that Seal may copy all bytes that the decoder accepts. Version 0.4 encodes
// each verdict again, so a second encoding of any verdict would fork a mixed cluster.
func TestOnlyCanonicalVerdictsDecode(t *testing.T) {
	full := countingVerdict("a.b", 200)
	full.Rules[0].Failed = true
	full.Request = 1
	full.Permit = 2
	full.Emergency = 3
	model := encodeVerdict(t, full)
	accepted := 0
	for variant := range variantsOf(model) {
		var decoder chain.VerdictDecoder
		if _, err := decoder.Decode(model); err != nil {
			t.Fatal(err)
		}
		got, err := decoder.Decode(variant)
		if err != nil {
			continue
		}
		accepted++
		if again := encodeVerdict(t, got.Verdict()); !bytes.Equal(again, variant) {
			t.Fatalf("%x is accepted, but its verdict is encoded as %x", variant, again)
		}
		checkDecoded(t, got, got.Verdict())
	}
	if accepted < 1000 {
		t.Errorf("only %d variants were accepted", accepted)
	}
}

// variantsOf inserts and replaces each byte of an encoding. It also replaces each run of bytes with each empty item.
func variantsOf(model []byte) iter.Seq[[]byte] {
	const emptyItems = "\x00\x60\x80\xf4"
	return func(yield func([]byte) bool) {
		for from := range len(model) + 1 {
			for to := from; to <= len(model); to++ {
				for b := range 256 {
					wanted := to-from <= 1 || strings.IndexByte(emptyItems, byte(b)) >= 0
					if wanted && !yield(slices.Concat(model[:from], []byte{byte(b)}, model[to:])) {
						return
					}
				}
			}
		}
	}
}

func TestSealIgnoresAnotherVerdict(t *testing.T) {
	decoded, err := new(chain.VerdictDecoder).Decode(encodeVerdict(t, countingVerdict("a.b", 1)))
	if err != nil {
		t.Fatal(err)
	}
	for _, other := range []*chain.Verdict{nil, countingVerdict("a.b", 2)} {
		if !reflect.DeepEqual(sealVerdict(t, other, &decoded), sealVerdict(t, other, nil)) {
			t.Errorf("the entry for %+v depends on another verdict", other)
		}
	}
	e := &chain.Event{Workspace: "w", Source: "s", ID: "i", Kind: "a.b"}
	if _, err := chain.Seal(&chain.SealInput{Stamp: 1, Event: e, Principal: "p", Verdict: new(chain.Verdict), Decoded: &decoded}); err == nil {
		t.Error("an invalid verdict was sealed")
	}
}

// FuzzVerdictDecoder checks that earlier verdicts never change the result for a later one.
func FuzzVerdictDecoder(f *testing.F) {
	model := encodeVerdict(f, countingVerdict("a.b", 200))
	for _, count := range []uint64{0, 200, 1 << 40} {
		f.Add(model, encodeVerdict(f, countingVerdict("a.b", count)))
	}
	f.Add(model, bytes.Replace(model, []byte{0x18, 200}, []byte{0x19, 0, 200}, 1))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		var decoder chain.VerdictDecoder
		for _, encoded := range [][]byte{first, second} {
			want := new(chain.Verdict)
			wantErr := want.UnmarshalBinary(encoded)
			got, err := decoder.Decode(encoded)
			if (err == nil) != (wantErr == nil) {
				t.Fatalf("%x: got %v, want %v", encoded, err, wantErr)
			}
			if err != nil {
				return
			}
			checkDecoded(t, got, want)
			if !want.Matches(encoded) || want.Matches(model) != bytes.Equal(encoded, model) {
				t.Fatalf("Matches is wrong about %x", encoded)
			}
		}
	})
}
