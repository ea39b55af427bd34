//level:full

package statecodec_test

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/exonode/exonode/internal/statecodec"
)

type sample struct {
	time  int64
	hash  [2]byte
	names []string
	on    bool
}

func (s *sample) compact(c *statecodec.Coder) {
	c.Int(&s.time)
	c.Fixed(s.hash[:])
	c.Section(1, len(s.names) > 0, s.codeNames)
	c.Section(2, s.on, func(c *statecodec.Coder) { c.Bool(&s.on) })
}

func (s *sample) cbor(c *statecodec.Coder) {
	c.Map()
	c.Key(0).Int(&s.time)
	c.Key(1).Fixed(s.hash[:])
	if c.Optional(2, len(s.names) > 0) {
		s.codeNames(c)
	}
	if c.Optional(3, s.on) {
		c.Bool(&s.on)
	}
}

func (s *sample) codeNames(c *statecodec.Coder) {
	statecodec.Sorted(c, &s.names, 2, cmp.Compare[string], statecodec.String)
}

func (s *sample) code(format statecodec.Format) func(*statecodec.Coder) {
	if format == statecodec.CBOR {
		return s.cbor
	}
	return s.compact
}

func unhex(t *testing.T, text string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestGolden(t *testing.T) {
	full := sample{300, [2]byte{1, 2}, []string{"a", "b"}, true}
	for _, test := range []struct {
		format statecodec.Format
		value  sample
		want   string
	}{
		{statecodec.Compact, sample{}, "00 0000"},
		{statecodec.Compact, sample{on: true}, "00 0000 020101"},
		{statecodec.Compact, full, "ac02 0102 0105 02 0161 0162 020101"},
		{statecodec.CBOR, full, "a4 00 19012c 01 420102 02 82 6161 6162 03 f5"},
		{statecodec.CBOR, sample{time: -1}, "a2 00 20 01 420000"},
		{statecodec.CBOR, sample{time: 24}, "a2 00 1818 01 420000"},
		{statecodec.CBOR, sample{time: 1 << 16}, "a2 00 1a00010000 01 420000"},
		{statecodec.CBOR, sample{time: math.MinInt64}, "a2 00 3b7fffffffffffffff 01 420000"},
	} {
		want := unhex(t, test.want)
		if got := statecodec.Encode(nil, test.format, test.value.code(test.format)); !bytes.Equal(got, want) {
			t.Errorf("%+v is encoded as %x, want %x", test.value, got, want)
		}
		var got sample
		if err := statecodec.Decode(want, test.format, got.code(test.format)); err != nil || !reflect.DeepEqual(got, test.value) {
			t.Errorf("%x is decoded as %+v (%v), want %+v", want, got, err, test.value)
		}
	}
}

func TestDecodeRejects(t *testing.T) {
	for format, tests := range map[statecodec.Format]map[string]string{
		statecodec.Compact: {
			"no data":               "",
			"short hash":            "00 00",
			"trailing byte":         "00 0000 00",
			"long form":             "8000 0000",
			"negative":              "ffffffffffffffffff01 0000",
			"overflow":              "ffffffffffffffffff7f 0000",
			"empty section":         "00 0000 0101 00",
			"wrong size of section": "00 0000 020201",
			"sections out of order": "00 0000 020101 0103 01 0161",
			"unknown section":       "00 0000 030101",
			"flag of 2":             "00 0000 020102",
			"duplicate":             "00 0000 0105 02 0161 0161",
			"too many":              "00 0000 0107 03 0161 0162 0163",
			"text beyond the end":   "00 0000 0103 01 7f61",
		},
		statecodec.CBOR: {
			"no data":           "",
			"wrong count":       "a3 00 00 01 420000",
			"missing field":     "a1 00 00",
			"unknown field":     "a3 00 00 01 420000 04 00",
			"long form":         "a2 00 1800 01 420000",
			"wrong type":        "a2 00 40 01 420000",
			"wrong size":        "a2 00 00 01 410000",
			"false but present": "a3 00 00 01 420000 03 f4",
			"invalid UTF-8":     "a3 00 00 01 420000 02 81 61ff",
			"indefinite length": "a3 00 00 01 420000 02 9f 6161 ff",
		},
	} {
		for name, data := range tests {
			if statecodec.Decode(unhex(t, data), format, new(sample).code(format)) == nil {
				t.Errorf("format %d, %s: accepted", format, name)
			}
		}
	}
}
