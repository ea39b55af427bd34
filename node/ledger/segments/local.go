package segments

import (
	"errors"
	"io"
	"io/fs"
	"slices"
	"sync"
)

// localFile reads a file of the directory. A missing file is empty.
type localFile struct {
	files *Files
	name  string
}

// ReadAt implements io.ReaderAt.
func (l localFile) ReadAt(b []byte, at int64) (int, error) {
	n, err := l.files.readAt(l.name, b, at)
	if errors.Is(err, fs.ErrNotExist) {
		err = io.EOF
	}
	return n, err
}

// size returns the size of the file.
func (l localFile) size() (int64, error) {
	info, err := l.files.fs.Stat(l.files.path(l.name))
	if errors.Is(err, fs.ErrNotExist) || unreadable(err) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// loadTable reads the table of a local file. whole is as for readTable.
func (f *Files) loadTable(p *pack, h half, whole bool) (*table, error) {
	if p.archived {
		h = headers
	}
	file := localFile{f, p.file(h)}
	size, err := file.size()
	if err != nil {
		return nil, err
	}
	t, err := readTable(file, size, p.Range, h, whole)
	if !errors.Is(err, errMalformed) {
		return t, err
	}
	if p.archived {
		return &table{damaged: true}, nil
	}
	blocks, err := walkBlocks(file, p.Range)
	return &table{Blocks: blocks, damaged: true}, err
}

// wholeTable is like table, but includes Oldest, and bypasses the cache.
func (f *Files) wholeTable(p *pack, h half) (*table, error) { return f.loadTable(p, h, true) }

// table returns what this node knows about a half, without asking the archive.
func (f *Files) table(p *pack, h half) (*table, error) {
	if p.unsaved != nil {
		return p.unsaved, nil
	}
	key := cacheKey{pack: p, half: h, what: cachedTable}
	if p.archived {
		key = cacheKey{pack: p, what: cachedStub}
	}
	return cached(&f.cache, key, func() (*table, int, error) {
		t, err := f.loadTable(p, h, false)
		if err != nil {
			return nil, 0, err
		}
		return t, t.size(), nil
	})
}

// localList returns the blocks of a local half. If its table is damaged, the list may be wrong or empty.
func (f *Files) localList(p *pack, h half) (blockList, error) {
	return cached(&f.cache, cacheKey{pack: p, half: h, what: cachedList}, func() (list blockList, _ int, _ error) {
		file := localFile{f, p.file(h)}
		size, err := file.size()
		if err == nil {
			list, err = readList(file, size, p.Range)
		}
		return list, list.size(), ignore(err, errMalformed)
	})
}

// localBlock is like Reader.block, for a local file with a given list.
func (f *Files) localBlock(p *pack, h half, seq uint64, list blockList, few bool) (*block, error) {
	info, ok := list.find(seq)
	if !ok {
		return nil, errMalformed
	}
	key := info.key(p, h, cachedBlock)
	if few && f.cache.get(key) == nil {
		if b, err := f.excerpt(p, h, seq, info); b != nil || err != nil {
			return b, err
		}
	}
	return cached(&f.cache, key, func() (b *block, _ int, err error) {
		if decode, ok := f.cache.take(info.key(p, h, cachedAhead)).(decoding); ok {
			b, err = decode()
		} else {
			b, err = f.loadBlock(p, h, info, info.Range)
		}
		return b, b.size, err
	})
}

// excerpt decodes as little of a block as an entry needs. It returns nil if the block's previous excerpt is close
// by: the caller is probably going through the entries one by one, and is better off with all of them.
func (f *Files) excerpt(p *pack, h half, seq uint64, info blockInfo) (*block, error) {
	key := info.key(p, h, cachedBlock)
	key.excerpt = true
	if previous, ok := f.cache.get(key).(*block); ok {
		if previous.contains(seq) {
			return previous, nil
		}
		distance := max(seq, previous.To) - min(seq, previous.From)
		if distance <= 2*runEntries {
			return nil, nil
		}
	}
	wanted := Range{seq, seq + 1}
	if h == headers { // decoding must begin with a whole header
		wanted.From -= (seq - info.From) % runEntries
	}
	b, err := f.loadBlock(p, h, info, wanted)
	if err == nil {
		f.cache.put(&cacheItem{key, b, b.size})
	}
	return b, err
}

// scratch has buffers for blocks, and for their content.
var scratch = sync.Pool{New: func() any { return new([]byte) }}

// loadBlock reads a local block, and decodes some of its entries. The block isn't nil, even with an error.
func (f *Files) loadBlock(p *pack, h half, info blockInfo, wanted Range) (*block, error) {
	stored := scratch.Get().(*[]byte)
	defer scratch.Put(stored)
	*stored = slices.Grow((*stored)[:0], int(info.size))[:info.size]
	if err := readFull(localFile{f, p.file(h)}, *stored, info.offset); err != nil {
		return new(block), err
	}
	return f.decodeBlock(h, info, wanted, *stored, nil)
}

// decodeBlock is like loadBlock, for bytes that have been read. check, if not nil, sees the block before it is used.
func (f *Files) decodeBlock(h half, info blockInfo, wanted Range, stored []byte, check func(b *block, content []byte) error) (*block, error) {
	b := &block{Range: wanted}
	buffer := scratch.Get().(*[]byte)
	defer scratch.Put(buffer)
	content, ok := f.codec.content(buffer, h, info.Range, wanted, stored)
	if !ok {
		return b, errMalformed
	}
	if h == headers {
		b.parts = splitHeaders(content, b.len())
	} else {
		b.parts = splitEnvelopes(content, b.len())
	}
	b.size = len(content) + 64*b.len() + itemBytes
	if b.parts == nil {
		return b, errMalformed
	}
	if check != nil {
		return b, check(b, content)
	}
	return b, nil
}

// decoding returns a block, which it decodes at the first call. The block isn't nil, even with an error.
type decoding func() (*block, error)

// aheadBlocks is the number of blocks that other cores decode ahead of a scan.
const aheadBlocks = 3

// readAhead starts to decode the blocks of a local half that follow some entries, or precede them. Its goroutines
// use no file, so they may outlive Close. It ignores errors, which the scan meets when it gets there.
func (f *Files) readAhead(p *pack, h half, entries Range, reverse bool) {
	list, _ := f.localList(p, h)
	for range aheadBlocks {
		info, ok := list.beside(entries, reverse)
		if !ok {
			return
		}
		entries = info.Range
		// Very short blocks may have large envelopes, and would take too much memory.
		if info.len() < runEntries || f.cache.get(info.key(p, h, cachedBlock)) != nil {
			continue
		}
		_, _ = cached(&f.cache, info.key(p, h, cachedAhead), func() (decoding, int, error) {
			stored := make([]byte, info.size)
			if err := readFull(localFile{f, p.file(h)}, stored, info.offset); err != nil {
				return nil, 0, err
			}
			decode := sync.OnceValues(func() (*block, error) { return f.decodeBlock(h, info, info.Range, stored, nil) })
			go func() { _, _ = decode() }()
			return decode, blockBytes, nil
		})
	}
}

// claim removes the block of exactly these entries from the cache, if it was decoded ahead. No other reader has it then.
// The item puts it back.
func (f *Files) claim(p *pack, h half, entries Range) (*block, *cacheItem) {
	list, _ := f.localList(p, h)
	info, _ := list.find(entries.From)
	if info.Range != entries {
		return nil, nil
	}
	decode, ok := f.cache.take(info.key(p, h, cachedAhead)).(decoding)
	if !ok {
		return nil, nil
	}
	b, err := decode()
	if err != nil {
		return nil, nil
	}
	return b, &cacheItem{info.key(p, h, cachedBlock), b, b.size}
}
