package index

import (
	"encoding/binary"
	"errors"
	"iter"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// This file derives one section's part of the name index from its envelopes.

const (
	// nameColumns counts columnSubject and columnActor.
	nameColumns = 2
	// nameBuckets is the number of a section's rows: one for each column, and each first byte of a hash.
	nameBuckets = 256 * nameColumns
)

func (c column) isName() bool { return c == columnSubject || c == columnActor }

func nameBucket(c column, first byte) int { return 256*int(c-columnSubject) + int(first) }

// nameCells has the hashes of erasable subjects and actors, as hashCell returns them.
type nameCells [nameColumns][]uint64

// add adds the names in a record's envelope.
func (n *nameCells) add(r *chain.Record) {
	var m chain.Marks
	if m.AddNames(r) != nil { // no filter would match such a record either
		return
	}
	n.addText(columnSubject, m.Subject, r.Sequence)
	n.addText(columnActor, m.Actor, r.Sequence)
	if r.Beside != nil { // see chain.Header.OperationSubject
		n.addText(columnSubject, []byte(m.Operation), r.Sequence)
	}
}

func (n *nameCells) addText(c column, text []byte, seq uint64) {
	if len(text) > 0 {
		cells := &n[c-columnSubject]
		*cells = append(*cells, hashCell(textHash(text), int(seq&placeMask)))
	}
}

// nameRows has a complete section's hashes, in the form of hashRows. It is immutable.
type nameRows struct {
	buckets [nameBuckets][]byte
	// named has the entries that have a hash.
	named places
}

func (n *nameCells) rows() *nameRows {
	rows := new(nameRows)
	all := make([]byte, 0, (restBytes+2)*(len(n[0])+len(n[1])))
	for i, cells := range n {
		for first, row := range hashRows(cells) {
			all = append(all, row...)
			rows.buckets[nameBucket(columnSubject+column(i), first)] = all[len(all)-len(row):]
		}
		for _, cell := range cells {
			rows.named.add(int(cell & placeMask))
		}
	}
	return rows
}

// without returns the rows that the section would have if some entries had never had names.
func (rows *nameRows) without(gone *places) *nameRows {
	var kept nameCells
	for bucket, row := range rows.buckets {
		cells := &kept[bucket/256]
		for cell := range cellsOf(byte(bucket), row) {
			if !gone.has(int(cell & placeMask)) {
				*cells = append(*cells, cell)
			}
		}
	}
	return kept.rows()
}

// cellsOf undoes hashRows for one row.
func cellsOf(first byte, row []byte) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for len(row) >= restBytes+2 {
			hash := uint64(first)
			for _, b := range row[:restBytes] {
				hash = hash<<8 | uint64(b)
			}
			row = row[restBytes:]
			n := 1
			if count := int(binary.BigEndian.Uint16(row)); count >= several {
				n = count - several
				row = row[2:]
			}
			for range min(n, len(row)/2) {
				if !yield(hashCell(hash, int(binary.BigEndian.Uint16(row)&placeMask))) {
					return
				}
				row = row[2:]
			}
		}
	}
}

// readNames reads the erasable names of some entries of one section. It fails if an envelope can't be read, unless that is
// gone or recorded as lost. An erasure by name would otherwise miss the entry.
func (r Reader) readNames(entries span) (cells nameCells, _ error) {
	for !entries.empty() {
		records, err := r.records(entries, false, segments.Beside)
		if errors.As(err, new(*chain.LostError)) {
			entries.from = r.afterLost(entries.from)
			continue
		}
		if err != nil {
			return cells, err
		}
		for i := range records {
			cells.add(&records[i])
		}
		entries.from += uint64(len(records))
	}
	return cells, nil
}

// afterLost returns the next entry to try after one that is lost. Headers are lost in whole blocks, and each attempt
// takes a request.
func (r Reader) afterLost(seq uint64) uint64 {
	_, err := r.source.Part(seq, segments.Header)
	lost, ok := errors.AsType[*chain.LostError](err)
	if !ok {
		return seq + 1
	}
	segment := r.index.store.Segment(seq)
	blockEnd := (seq/chain.TileWidth + 1) * chain.TileWidth
	return min(blockEnd, segment.To, lost.Loss.Last+1)
}
