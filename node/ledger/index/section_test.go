package index

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/ledger/seek"
)

func ok(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// TestSearchRows pins the stored format.
func TestSearchRows(t *testing.T) {
	builder, verdict := ledgertest.NewBuilder(1), &chain.Verdict{Gate: "g", Decision: chain.Warn, PolicyHash: chain.Hash{1}, Profile: "thresholds/1"}
	x := new(Index)
	b := x.newSectionBuilder(0, nil)
	for seq, id := range []string{"order-2-longer", "order-10", "x"} {
		e := ledgertest.Event(0, 0)
		e.ID, e.ClientTime = id, int64(3-seq)<<24
		if seq == 2 {
			e.Causes, builder.Verdict = []uint64{0, 1}, verdict
			e.Workspace, e.Kind, e.Payload = "system", "governance.deny", []byte(`{"workspace":"w","kind":"k","source":"s","reason":"r"}`)
		}
		sealed := builder.Seal(&e)
		ok(t, b.add(sealed.Header, &chain.Layout{}, func() ([]byte, error) { return sealed.Envelope, nil }))
	}
	got := fmt.Sprintf("%+v\n", *b.summary())
	for key, row := range b.rows() {
		got += fmt.Sprintf("%x %q\n", key, row)
	}
	if want, err := os.ReadFile("testdata/search-rows.txt"); got != string(want) {
		t.Errorf("the rows are\n%s\nwant\n%s%v", got, want, err)
	}
}

// FuzzSearchRow checks that no row makes a search panic, or name an entry outside its section.
func FuzzSearchRow(f *testing.F) {
	f.Add([]byte("\x00\x08order-10\x00\x01\x06\x022-\xff\xff"), "order-2")
	f.Add([]byte("\x02\x01a\x01b\x00\x07"), "")
	f.Add([]byte("\x00\x00\x00\x00\x00\x80\x02\xff\xff\x00\x01"), "")
	f.Fuzz(func(t *testing.T, row []byte, prefix string) {
		idPlaces(row, []byte(prefix))
		decodeTimes(row, make([]int64, 2))
		seek.DecodeTopic(0, row)
		if n, ok := decodeNames(row, 2); ok {
			n.value(1)
		}
		if seqs, _ := appendHashed(nil, row, [restBytes]byte{}, 0); len(seqs) > 0 && slices.Max(seqs) >= SectionSize {
			t.Fatalf("the entries are %d", seqs)
		}
	})
}

func TestIDsAreSorted(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for _, prefix := range []string{"", "order-", strings.Repeat("x", 250)} {
		var b idsBuilder
		for range SectionSize {
			id := []byte(prefix)
			for range rng.IntN(12) {
				id = append(id, "\x00\x01\xff"[rng.IntN(3)])
			}
			b.add(id)
		}
		want := slices.Clone(b.ids)
		slices.SortStableFunc(want, func(x, y placedID) int { return bytes.Compare(b.of(x), b.of(y)) })
		if !slices.Equal(b.sorted(), want) {
			t.Errorf("IDs that begin with %q are out of order", prefix)
		}
	}
}
