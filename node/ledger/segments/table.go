package segments

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"

	encoding "github.com/fxamacker/cbor/v2"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/cbor"
)

// Each half of a pack ends with its table, and a stub consists of one:
//
//	table:size  size:4  checksum:4
//
// Everything in a table can be derived from the entries. If it is damaged, the blocks are found by their sizes,
// and the damage counts as that of the segment's tiles.

// table is encoded as CBOR. Each file has only the fields that it needs.
type table struct {
	// Blocks lists the blocks of the file. It comes first, so that a reader of entries needn't read the rest.
	Blocks blockList `cbor:"1,keyasint,omitzero"`

	// These describe the headers. Roots has the root of each tile of level 0 that the segment completes, and
	// Upper the higher tiles that its last entry completes. Newest is that entry's time.
	Roots  []byte `cbor:"2,keyasint,omitempty"`
	Upper  []byte `cbor:"3,keyasint,omitempty"`
	Newest int64  `cbor:"4,keyasint,omitempty"`

	// These describe the envelopes. Present has two bits per entry, for Envelope and Beside. Oldest lets a
	// sweep skip the segment. It can take hundreds of kilobytes, so only wholeTable decodes it.
	Present []byte   `cbor:"5,keyasint,omitempty"`
	Oldest  []oldest `cbor:"6,keyasint,omitempty"`

	// Only a stub has these. Digests has a hash of the content of each block of headers.
	Digests []byte `cbor:"7,keyasint,omitempty"`
	Copy    Copy   `cbor:"8,keyasint,omitzero"`
	// Objects has the blocks that the objects had when they were examined. It only saves requests, and may be out of date.
	Objects [halves]blockList `cbor:"9,keyasint,omitzero"`

	// damaged is set if only Blocks is known, and perhaps only its beginning.
	damaged bool
}

// oldest has the earliest and the latest time of the erasable envelopes of one workspace and kind.
type oldest struct {
	_               struct{} `cbor:",toarray"`
	Workspace, Kind string
	Time, Last      int64
}

const (
	tableTail = 4 + sumSize
	// maxTable is enough for a segment in which each entry has its own block and kind.
	maxTable = 32 << 20
)

func (t *table) encode(first uint64, h half) ([]byte, error) {
	b, err := encoding.Marshal(t)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(b)))
	return binary.LittleEndian.AppendUint32(b, packChecksum(first, h, b)), err
}

// errMalformed means that bytes are missing, or don't match their checksum.
var errMalformed = errors.New("bytes are missing or do not match their checksum")

// readFull reads exactly len(b) bytes.
func readFull(r io.ReaderAt, b []byte, at int64) error {
	n, err := r.ReadAt(b, at)
	switch {
	case n == len(b):
		return nil
	case errors.Is(err, io.EOF) || unreadable(err):
		return errMalformed
	}
	return err
}

// findTable returns where the table of a file begins, and its size without the tail.
func findTable(r io.ReaderAt, size int64) (at, length int64, err error) {
	var tail [tableTail]byte
	if size < tableTail {
		return 0, 0, errMalformed
	}
	if err := readFull(r, tail[:], size-tableTail); err != nil {
		return 0, 0, err
	}
	length = int64(binary.LittleEndian.Uint32(tail[:]))
	if length > min(maxTable, size-tableTail) {
		return 0, 0, errMalformed
	}
	return size - tableTail - length, length, nil
}

// readTable reads and checks the table at the end of a file. Unless whole is set, it leaves out Oldest.
func readTable(r io.ReaderAt, size int64, entries Range, h half, whole bool) (*table, error) {
	at, length, err := findTable(r, size)
	if err != nil {
		return nil, err
	}
	b := make([]byte, length+tableTail)
	if err := readFull(r, b, at); err != nil {
		return nil, err
	}
	if packChecksum(entries.From, h, b[:length+4]) != binary.LittleEndian.Uint32(b[length+4:]) {
		return nil, errMalformed
	}
	t := &table{}
	in := cbor.NewReader(b[:length])
	for m := in.Map(); m.Next(); {
		t.readField(&in, m.Key(), entries, whole)
	}
	if in.Done() != nil {
		return nil, errMalformed
	}
	return t, nil
}

// readField decodes one field. Reflection would take milliseconds just to skip Oldest.
func (t *table) readField(in *cbor.Reader, key uint64, entries Range, whole bool) {
	switch {
	case key == 1:
		t.Blocks = decodeList(in, entries)
	case key == 2:
		t.Roots = slices.Clone(in.Bytes())
	case key == 3:
		t.Upper = slices.Clone(in.Bytes())
	case key == 4:
		t.Newest = in.Int()
	case key == 5:
		t.Present = slices.Clone(in.Bytes())
	case key == 6 && whole:
		for n := in.Array(); n > 0 && in.Array() == 4; n-- {
			t.Oldest = append(t.Oldest, oldest{Workspace: in.Text(), Kind: in.Text(), Time: in.Int(), Last: in.Int()})
		}
	case key == 7:
		t.Digests = slices.Clone(in.Bytes())
	case key == 8:
		if m := in.Map(); m.Next() {
			t.Copy.Name = in.Text()
			if m.Next() {
				t.Copy.Tags = in.Text()
			}
		}
	case key == 9:
		if in.Array() == len(t.Objects) {
			t.Objects = [halves]blockList{decodeList(in, entries), decodeList(in, entries)}
		}
	default:
		in.Skip()
	}
}

// size is roughly the memory that a table without Oldest takes.
func (t *table) size() int {
	lists := t.Blocks.size() + t.Objects[headers].size() + t.Objects[payloads].size()
	return lists + len(t.Roots) + len(t.Upper) + len(t.Present) + len(t.Digests)
}

// presentBit returns the byte and the bit that an envelope has in Present.
func presentBit(entries Range, p Place) (int, byte) {
	n := 2*(p.Sequence-entries.From) + uint64(p.Part-Envelope)
	return int(n / 8), 1 << (n % 8)
}

// has reports whether the segment has an envelope. If the table is damaged, it may.
func (t *table) has(entries Range, p Place) bool {
	i, bit := presentBit(entries, p)
	return i >= len(t.Present) || t.Present[i]&bit != 0
}

// A pack stores a tile of level 0 in its short form: the tile's root, followed by zeros. The tile itself
// follows from the headers.

// IsShort reports whether a full tile is in its short form.
func IsShort(tile []byte) bool { return chain.Hash(tile[hashSize:]).IsZero() }

// TileRoot returns the root over a full tile, which may be in its short form.
func TileRoot(tile []byte) chain.Hash {
	if IsShort(tile) {
		return chain.Hash(tile)
	}
	row := slices.Clone(tile[:chain.TileSize])
	for ; len(row) > hashSize; row = row[:len(row)/2] {
		for i := 0; i < len(row); i += 2 * hashSize {
			parent := chain.NodeHash(chain.Hash(row[i:]), chain.Hash(row[i+hashSize:]))
			copy(row[i/2:], parent[:])
		}
	}
	return chain.Hash(row)
}

// blockIndex returns the number of an entry's block of headers within its segment.
func blockIndex(entries Range, seq uint64) int {
	return int(seq/blockEntries - entries.From/blockEntries)
}

// tiles returns the tiles that an entry completes. ok is false if the table lacks them.
func (t *table) tiles(entries Range, seq uint64) (tiles []byte, ok bool) {
	at := blockIndex(entries, seq) * hashSize
	if at+hashSize > len(t.Roots) {
		return nil, false
	}
	tiles = make([]byte, chain.TileSize)
	copy(tiles, t.Roots[at:at+hashSize])
	if seq+1 == entries.To {
		tiles = append(tiles, t.Upper...)
	}
	return tiles, true
}
