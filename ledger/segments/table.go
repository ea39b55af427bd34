package segments

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"github.com/fxamacker/cbor/v2"

	"github.com/exonode/exonode/chain"
)

// Each half of a pack ends with its table, and a stub consists of one:
//
//	table:size  size:4  checksum:4
//
// Everything in a table can be derived from the entries. If it is damaged, the blocks are found by their sizes,
// and the damage counts as that of the segment's tiles.

// table is encoded as CBOR. Each file has only the fields that it needs.
type table struct {
	// Blocks lists the blocks of the file.
	Blocks []blockInfo `cbor:"1,keyasint,omitempty"`

	// These describe the headers. Roots has the root of each tile of level 0 that the segment completes, and
	// Upper the higher tiles that its last entry completes. Newest is that entry's time.
	Roots  []byte `cbor:"2,keyasint,omitempty"`
	Upper  []byte `cbor:"3,keyasint,omitempty"`
	Newest int64  `cbor:"4,keyasint,omitempty"`

	// These describe the envelopes. Present has two bits per entry, for Envelope and Beside. Oldest lets a
	// sweep skip the segment.
	Present []byte   `cbor:"5,keyasint,omitempty"`
	Oldest  []oldest `cbor:"6,keyasint,omitempty"`

	// Only a stub has these. Digests has a hash of the content of each block of headers.
	Digests []byte `cbor:"7,keyasint,omitempty"`
	Copy    Copy   `cbor:"8,keyasint,omitzero"`

	// damaged is set if only Blocks is known, and perhaps only its beginning.
	damaged bool
}

type blockInfo struct {
	_       struct{} `cbor:",toarray"`
	Entries uint16
	Size    int64

	first  uint64
	offset int64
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
	b, err := cbor.Marshal(t)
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

// readTable reads the table at the end of a file, and returns its size too.
func readTable(r io.ReaderAt, size int64, entries Range, h half) (*table, int, error) {
	var tail [tableTail]byte
	if size < tableTail {
		return nil, 0, errMalformed
	}
	if err := readFull(r, tail[:], size-tableTail); err != nil {
		return nil, 0, err
	}
	length := int64(binary.LittleEndian.Uint32(tail[:]))
	if length > min(maxTable, size-tableTail) {
		return nil, 0, errMalformed
	}
	b := make([]byte, length+4)
	if err := readFull(r, b, size-tableTail-length); err != nil {
		return nil, 0, err
	}
	t := &table{}
	if packChecksum(entries.From, h, b) != binary.LittleEndian.Uint32(tail[4:]) || cbor.Unmarshal(b[:length], t) != nil {
		return nil, 0, errMalformed
	}
	blocks := t.Blocks
	t.Blocks = blocks[:0]
	for _, block := range blocks {
		if !t.addBlock(entries, block.Entries, block.Size) {
			return nil, 0, errMalformed
		}
	}
	return t, len(b) + 32*len(blocks), nil
}

// end returns the sequence and the offset that follow the known blocks.
func (t *table) end(entries Range) (seq uint64, offset int64) {
	if len(t.Blocks) == 0 {
		return entries.From, 0
	}
	last := t.Blocks[len(t.Blocks)-1]
	return last.first + uint64(last.Entries), last.offset + last.Size
}

// addBlock appends a block to the table of a segment, unless no such block can follow.
func (t *table) addBlock(entries Range, n uint16, size int64) bool {
	first, offset := t.end(entries)
	last := first + uint64(n) - 1
	if n == 0 || last >= entries.To || last/blockEntries != first/blockEntries || size < blockHead+sumSize || size > maxBlock {
		return false
	}
	t.Blocks = append(t.Blocks, blockInfo{Entries: n, Size: size, first: first, offset: offset})
	return true
}

// walkBlocks returns a damaged table with the blocks that follow each other from the start of a file.
func walkBlocks(r io.ReaderAt, entries Range) (*table, error) {
	t := &table{damaged: true}
	for head := make([]byte, blockHead); ; {
		_, offset := t.end(entries)
		if err := readFull(r, head, offset); errors.Is(err, errMalformed) {
			return t, nil
		} else if err != nil {
			return nil, err
		}
		if n, size := blockSize(head); !t.addBlock(entries, n, size) {
			return t, nil
		}
	}
}

// blockOf returns the block that has an entry.
func (t *table) blockOf(seq uint64) (blockInfo, bool) {
	i, found := slices.BinarySearchFunc(t.Blocks, seq, func(b blockInfo, seq uint64) int {
		switch {
		case seq < b.first:
			return 1
		case seq >= b.first+uint64(b.Entries):
			return -1
		}
		return 0
	})
	if !found {
		return blockInfo{}, false
	}
	return t.Blocks[i], true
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
	if copy(tiles, t.Roots[at:at+hashSize]); seq+1 == entries.To {
		tiles = append(tiles, t.Upper...)
	}
	return tiles, true
}
