package verifier

import (
	"fmt"
	"testing"

	"github.com/exonode/exonode/chain"
)

// TestErased notes more entries and names than fit in memory. Every third entry has its payload.
func TestErased(t *testing.T) {
	var x erased
	defer x.close()
	const size = 2 * uint64(spoolMemory/erasedRowSize)
	source := func(seq uint64) string { return fmt.Sprint("source-", seq%(2*maxKnownNames)) }
	for seq := range size {
		e := chain.Entry{Header: chain.Header{Sequence: seq, Time: int64(7 * seq), Workspace: "w", Source: source(seq), Kind: "a.b", Verdict: &chain.Verdict{Emergency: seq / 2}}}
		if seq%3 == 0 {
			e.Envelope = new(chain.Envelope)
		}
		if err := x.note(&e); err != nil {
			t.Fatal(err)
		}
	}
	if x.rows.file == nil {
		t.Fatal("all rows are in memory")
	}
	for seq := uint64(0); seq < size; seq += 997 {
		h, _, err := x.header(seq)
		if err != nil || (h == nil) != (seq%3 == 0) {
			t.Fatalf("entry %d: %+v, %v", seq, h, err)
		}
		if h != nil && (h.Time != int64(7*seq) || h.Workspace != "w" || h.Source != source(seq) || h.Kind != "a.b" || h.Verdict.Emergency != seq/2) {
			t.Fatalf("entry %d: %+v", seq, h)
		}
	}
}
