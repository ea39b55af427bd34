//level:full
//race:never

package audit

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/node/ledger"
)

// counted is a chain in memory that counts what is read.
type counted struct {
	records        []chain.Record
	starts         []chain.Start // before each entry, and at the end
	tiles          map[[2]uint64][]byte
	entries, reads int
	// fault, if not nil, changes a tile of level 0.
	fault func(tile []byte) error
}

func newCounted(t *testing.T, size uint64) *counted {
	c := &counted{starts: []chain.Start{{ChainID: chain.ID{1}, Tree: new(chain.Tree)}}, tiles: make(map[[2]uint64][]byte)}
	for seq := range size {
		at := c.starts[seq]
		envelope, _ := (&chain.Envelope{Payload: []byte("{}")}).MarshalBinary() // Verify checks it
		h := chain.Header{
			Version: 1, ChainID: at.ChainID, Sequence: seq, Previous: at.Head.Hash, Time: at.Head.Time + 1, Workspace: "system", Source: "test",
			ID: fmt.Sprint(seq), Kind: "chain.genesis", Principal: "local", Envelope: chain.EnvelopeRef{Hash: chain.EnvelopeHash(envelope), Size: 2},
		}
		if seq > 0 {
			h.Workspace, h.Kind = "default", "test.event"
		}
		header, err := h.MarshalBinary()
		if err != nil {
			t.Fatal(err)
		}
		at.Head, at.Tree = chain.Head{Size: seq + 1, Hash: chain.HeaderHash(header), Time: h.Time}, at.Tree.Clone()
		at.Tree.Append(header, func(level int, index uint64, tile []byte) {
			c.tiles[[2]uint64{uint64(level), index}] = bytes.Clone(tile)
		})
		c.records, c.starts = append(c.records, chain.Record{Sequence: seq, Header: header, Envelope: envelope}), append(c.starts, at)
	}
	return c
}

func (c *counted) Size() uint64 { return uint64(len(c.records)) }

func (c *counted) Grow(context.Context) (chain.Head, chain.Hash, error) {
	end := c.starts[c.Size()]
	return end.Head, end.Tree.Root(), nil
}

func (c *counted) Records(_ context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		for _, r := range c.records[from:to] {
			c.entries++
			if !yield(r, nil) {
				return
			}
		}
	}
}

func (c *counted) readTile(_ context.Context, level int, index uint64, _ int) ([]byte, error) {
	c.reads++
	tile := bytes.Clone(c.tiles[[2]uint64{uint64(level), index}])
	if tile == nil {
		_, tile = c.starts[c.Size()].Tree.Partial(level)
	} else if c.fault != nil && level == 0 {
		return tile, c.fault(tile)
	}
	return tile, nil
}

// TestExportReadsItsRange checks that an export has the start that all earlier entries lead to, without reading them.
func TestExportReadsItsRange(t *testing.T) {
	c := newCounted(t, 800)
	for _, test := range []struct {
		from, to uint64
		fault    func([]byte) error
		entries  int // the number of entries that are read
		refusal  string
	}{
		{from: 0, to: 10, entries: 10},
		{from: 1, to: 800, entries: 800},
		{from: 255, to: 257, entries: 3},
		{from: 256, to: 260, entries: 5},
		{from: 513, to: 513, entries: 1},
		{from: 790, to: 800, entries: 11},
		{from: 800, to: 800, entries: 1},
		{from: 300, to: 310, entries: 1 + 55, fault: func([]byte) error { return &chain.LostError{} }},
		{from: 300, to: 310, entries: 1 + 310, fault: func([]byte) error { return &ledger.CorruptError{} }},
		{from: 300, to: 310, refusal: "don't lead to the root", fault: func(tile []byte) error { tile[0]++; return nil }},
	} {
		t.Run(fmt.Sprint(test.from, "-", test.to), func(t *testing.T) {
			c.entries, c.reads, c.fault = 0, 0, test.fault
			file, err := os.Create(filepath.Join(t.TempDir(), "export"))
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			head, root, _ := c.Grow(t.Context())
			x := exporting{
				Growing: c, target: &cli.Target{Chain: verifier.Chain{Source: c, Head: &head, Root: &root, ReadTile: c.readTile}},
				from: test.from, to: test.to, fixed: true, form: export.Binary, file: file, bar: (&cli.Printer{Stderr: new(bytes.Buffer)}).NewProgress("", 0, false),
			}
			if err = x.bounds(); err == nil {
				err = x.write(t.Context())
			}
			if (err != nil) != (test.refusal != "") || !strings.Contains(fmt.Sprint(err), test.refusal) {
				t.Fatalf("%v, want %q", err, test.refusal)
			} else if err != nil {
				return
			}
			if c.entries != test.entries || c.reads > 3 {
				t.Errorf("read %d entries and %d tiles, want %d and at most 3", c.entries, c.reads, test.entries)
			}
			written, _ := os.ReadFile(file.Name()) // NewReader fails without it
			r, err := export.NewReader(bytes.NewReader(written))
			if err != nil {
				t.Fatal(err)
			}
			report, err := export.Verify(t.Context(), r, chain.VerifyOptions{})
			if want := c.starts[test.to]; err != nil || report.Entries != test.to-test.from || report.Head != want.Head || report.Root != want.Tree.Root() {
				t.Errorf("the file leads to %+v: %v", report, err)
			}
		})
	}
}
