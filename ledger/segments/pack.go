package segments

import (
	"errors"
	"io"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/exonode/exonode/chain"
)

var packSuffixes = [halves]string{"headers", "payloads"}

// pack is a compressed segment, on disk or in the archive.
type pack struct {
	Range
	archived bool
	// unsaved is the stub of an archived pack that is still being examined.
	unsaved *table
	// bytes is the size of the local files, once it is known.
	bytes atomic.Int64
	// moved is set once the stub's lists of blocks have failed, so that the objects' own lists are used.
	moved atomic.Bool
}

// file returns the name of the local file that stands for a half.
func (p *pack) file(h half) string {
	if p.archived {
		return p.String() + "." + stubSuffix
	}
	return p.String() + "." + packSuffixes[h]
}

func (p *pack) files() []string { return slices.Compact([]string{p.file(headers), p.file(payloads)}) }

// block has the decoded entries of a block, or some of them.
type block struct {
	Range
	// parts has one header, or two envelopes, for each entry.
	parts [][]byte
	// size is roughly the memory that the block takes.
	size int
}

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
	} else if err != nil {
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
	if t, err = (&table{damaged: true}), nil; !p.archived {
		t.Blocks, err = walkBlocks(file, p.Range)
	}
	return t, err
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

// block returns the block of a half that has an entry. If few is set, an excerpt with that entry will do.
func (r Reader) block(p *pack, h half, seq uint64, few bool) (b *block, err error) {
	f := r.files
	if p.archived {
		t, err := f.table(p, h)
		switch {
		case err != nil:
			return nil, err
		case t.damaged:
			return nil, &DamageError{seq, Part(h), p.file(h)}
		}
		return r.await(p, h, seq, t.Copy, func() (*block, error) { return f.archivedBlock(p, h, seq, t) })
	}
	list, err := f.localList(p, h)
	if err != nil {
		return nil, err
	}
	if b, err = f.localBlock(p, h, seq, list, few); errors.Is(err, errMalformed) {
		if t, failed := f.table(p, h); failed != nil {
			return nil, failed
		} else if !slices.Equal(t.Blocks, list) { // the list is damaged, and perhaps not the block
			b, err = f.localBlock(p, h, seq, t.Blocks, few)
		}
	}
	if errors.Is(err, errMalformed) {
		return nil, &DamageError{seq, Part(h), p.file(h)}
	}
	return b, err
}

// localBlock is like block, for a local file with a given list.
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
	key, wanted := info.key(p, h, cachedBlock), Range{seq, seq + 1}
	key.excerpt = true
	switch previous, ok := f.cache.get(key).(*block); {
	case ok && previous.contains(seq):
		return previous, nil
	case ok && max(seq, previous.To)-min(seq, previous.From) <= 2*runEntries:
		return nil, nil
	case h == headers:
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
	b, buffer := &block{Range: wanted}, scratch.Get().(*[]byte)
	defer scratch.Put(buffer)
	content, ok := f.codec.content(buffer, h, info.Range, wanted, stored)
	if split := [halves]func([]byte, int) [][]byte{splitHeaders, splitEnvelopes}; ok {
		b.parts, b.size = split[h](content, b.len()), len(content)+64*b.len()+itemBytes
	}
	switch {
	case b.parts == nil:
		return b, errMalformed
	case check != nil:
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
		// Very short blocks may have large envelopes, and would take too much memory.
		if entries = info.Range; info.len() < runEntries || f.cache.get(info.key(p, h, cachedBlock)) != nil {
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

// packReader reads the parts of a pack's entries. Its results belong to the cache.
type packReader struct {
	from Reader
	pack *pack
	// few is set if only one entry will be read.
	few bool
	// recent has the block of each half that was used last.
	recent [halves]*block
	// wrong has the last fault of each half, so that the next entry doesn't download the same block again.
	wrong [halves]*ArchiveError
}

func (r *packReader) part(seq uint64, p Part) ([]byte, error) {
	b, err := r.stored(seq, p)
	if err != nil {
		if fault := wrongObject(err); fault != nil {
			return nil, r.excuse(Place{seq, p}, fault)
		}
	}
	return b, err
}

// stored is like part, but excuses no fault of the archive.
func (r *packReader) stored(seq uint64, p Part) (_ []byte, err error) {
	if p == Tiles {
		return r.tiles(seq)
	}
	h := halfOf(p)
	if r.recent[h] == nil || !r.recent[h].contains(seq) {
		if fault := r.wrong[h]; fault != nil && fault.entries.contains(seq) {
			return nil, &ArchiveError{seq, fault.Object, fault.Err, fault.entries}
		}
		if r.recent[h], err = r.from.block(r.pack, h, seq, r.few); err != nil {
			r.recent[h], r.wrong[h] = nil, wrongObject(err)
			if damage, ok := errors.AsType[*DamageError](err); ok {
				err = &DamageError{damage.Sequence, p, damage.File}
			}
			return nil, err
		}
	}
	b := r.recent[h]
	if p == Header {
		return b.parts[seq-b.From], nil
	}
	envelope := b.parts[2*(seq-b.From)+uint64(p-Envelope)]
	if r.pack.archived {
		return r.expected(Place{seq, p}, envelope)
	}
	return envelope, nil
}

// tiles returns the tiles that an entry completes. For the last entry, it checks both tables.
func (r *packReader) tiles(seq uint64) ([]byte, error) {
	p, completes := r.pack, (seq+1)%chain.TileWidth == 0
	for _, h := range [...]half{payloads, headers} {
		if seq+1 != p.To && (h == payloads || !completes) {
			continue
		}
		t, err := r.from.files.table(p, h)
		if err != nil {
			return nil, err
		}
		tiles, ok := t.tiles(p.Range, seq)
		if t.damaged || h == headers && completes && !ok {
			return nil, &DamageError{seq, Tiles, p.file(h)}
		}
		if h == headers && completes {
			return tiles, nil
		}
	}
	return nil, nil
}

// readPack is Read for a pack. It stops at a multiple of blockEntries.
func (r Reader) readPack(p *pack, entries Range, reverse bool, last Part, limit int64, yield func(uint64, *Entry)) error {
	parts, seq := packReader{from: r, pack: p, few: entries.len() == 1}, entries.From
	if reverse {
		seq = entries.To - 1
	}
	aligned := seq - seq%blockEntries
	entries = Range{max(entries.From, aligned), min(entries.To, aligned+blockEntries)}
	// A long read up to the border of a block is probably part of a scan.
	border := reverse && entries.From == aligned || !reverse && entries.To == aligned+blockEntries
	if border && entries.To-entries.From >= blockEntries/4 && !p.archived {
		for h := range halfOf(min(last, Beside)) + 1 {
			r.files.readAhead(p, h, entries, reverse)
		}
	}
	found, size := make([]Entry, 0, entries.To-entries.From), 0
	step := uint64(1)
	if reverse {
		step = ^uint64(0)
	}
	var err error
	for at := seq; entries.contains(at) && int64(size) <= limit && err == nil; at += step {
		var e Entry
		for part := Header; part <= last && err == nil; part++ {
			e[part], err = parts.part(at, part)
			size += len(e[part])
		}
		if err == nil {
			found = append(found, e)
		}
	}
	// Callers may keep the parts, and must not pin whole blocks by that.
	own := make([]byte, 0, size)
	for i := range found {
		for part, b := range found[i] {
			if b != nil {
				own = append(own, b...)
				found[i][part] = own[len(own)-len(b) : len(own) : len(own)]
			}
		}
		yield(seq+step*uint64(i), &found[i])
	}
	if len(found) > 0 {
		return nil // the next call reports the error
	}
	return err
}

// Reached reports whether a compressed or archived segment may have an envelope that x covers, but older doesn't.
// older may be nil. With it, payloads under a lasting hold aren't read again after every sweep.
func (f *Files) Reached(s Segment, x, older *chain.Expiry) (bool, error) {
	t, err := f.wholeTable(s.pack, payloads)
	if err != nil {
		return false, err
	}
	return t.damaged || slices.ContainsFunc(t.Oldest, func(o oldest) bool { return x.Adds(older, o.Workspace, o.Kind, s.To, o.Time, o.Last) }), nil
}

// Newest returns the time of a compressed segment's last entry, in Unix nanoseconds.
func (f *Files) Newest(s Segment) (int64, error) {
	t, err := f.table(s.pack, headers)
	if err != nil {
		return 0, err
	}
	if t.damaged {
		return 0, &DamageError{s.To - 1, Tiles, s.pack.file(headers)}
	}
	return t.Newest, nil
}
