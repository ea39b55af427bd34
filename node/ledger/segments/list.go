package segments

import (
	"errors"
	"io"
	"iter"
	"sort"

	encoding "github.com/fxamacker/cbor/v2"

	"github.com/exonode/exonode/chain/cbor"
)

// blockList says where the blocks of a file are. Unless it is empty, it has the start of each block, and then the end of the last.
// It is encoded as an array of [entries, size].
type blockList []border

type border struct {
	seq    uint64
	offset int64
}

// blockInfo is the place of a block.
type blockInfo struct {
	Range
	offset, size int64
}

func (b blockInfo) end() int64 { return b.offset + b.size }

// key returns the key under which a block is cached.
func (b blockInfo) key(p *pack, h half, what byte) cacheKey {
	return cacheKey{pack: p, half: h, what: what, block: b}
}

// size is roughly the memory that the list takes.
func (l blockList) size() int { return 16*cap(l) + itemBytes }

// add appends a block of n entries to the list of a segment, unless no such block can follow.
func (l *blockList) add(entries Range, n, size uint64) bool {
	if len(*l) == 0 {
		*l = append(*l, border{seq: entries.From})
	}
	end := (*l)[len(*l)-1]
	maxEntries := min(entries.To-end.seq, blockEntries-end.seq%blockEntries)
	if n == 0 || n > maxEntries {
		return false
	}
	if size < blockHead+sumSize || size > maxBlock {
		return false
	}
	*l = append(*l, border{end.seq + n, end.offset + int64(size)})
	return true
}

// find returns the block that has an entry.
func (l blockList) find(seq uint64) (blockInfo, bool) {
	i := sort.Search(len(l), func(i int) bool { return l[i].seq > seq })
	if i == 0 || i == len(l) {
		return blockInfo{}, false
	}
	return blockInfo{Range{l[i-1].seq, l[i].seq}, l[i-1].offset, l[i].offset - l[i-1].offset}, true
}

// beside returns the block that follows some entries, or precedes them.
func (l blockList) beside(entries Range, reverse bool) (blockInfo, bool) {
	if reverse {
		return l.find(entries.From - 1)
	}
	return l.find(entries.To)
}

// over yields the blocks that have some entries, in order or in reverse.
func (l blockList) over(entries Range, reverse bool) iter.Seq[blockInfo] {
	return func(yield func(blockInfo) bool) {
		info, ok := l.find(entries.first(reverse))
		for ok && info.Overlaps(entries) && yield(info) {
			info, ok = l.beside(info.Range, reverse)
		}
	}
}

// MarshalCBOR implements cbor.Marshaler.
func (l blockList) MarshalCBOR() ([]byte, error) {
	pairs := [][2]int64{}
	for i := 1; i < len(l); i++ {
		pairs = append(pairs, [2]int64{int64(l[i].seq - l[i-1].seq), l[i].offset - l[i-1].offset})
	}
	return encoding.Marshal(pairs)
}

func decodeList(in *cbor.Reader, entries Range) blockList {
	n := in.Array()
	list := make(blockList, 0, min(n, entries.len())+1)
	for range n {
		if in.Array() != 2 || !list.add(entries, in.Uint(), in.Uint()) {
			in.Fail(in.Offset(), "no such block can follow")
			return nil
		}
	}
	return list
}

// readList reads only the beginning of a file's table, and so can't check it. That is safe, since a block's checksum
// covers the numbers of its entries.
func readList(r io.ReaderAt, size int64, entries Range) (blockList, error) {
	at, length, err := findTable(r, size)
	if err != nil {
		return nil, err
	}
	// The list's size is unknown, so read more of the table until the list is complete.
	for n := int64(4 << 10); ; n *= 4 {
		b := make([]byte, min(n, length))
		if err := readFull(r, b, at); err != nil {
			return nil, err
		}
		in := cbor.NewReader(b)
		fields := in.Map()
		if fields.Next() && fields.Key() == 1 {
			list := decodeList(&in, entries)
			if in.Err() == nil {
				return list, nil
			}
		}
		if n >= length {
			return nil, errMalformed
		}
	}
}

// walkBlocks returns the blocks that follow each other from the start of a file.
func walkBlocks(r io.ReaderAt, entries Range) (list blockList, _ error) {
	head := make([]byte, blockHead)
	var offset int64
	for {
		err := readFull(r, head, offset)
		if errors.Is(err, errMalformed) {
			return list, nil
		}
		if err != nil {
			return nil, err
		}
		n, size := blockSize(head)
		offset += size
		if !list.add(entries, uint64(n), uint64(size)) {
			return list, nil
		}
	}
}
