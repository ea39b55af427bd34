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
}

// file returns the name of the local file that stands for a half.
func (p *pack) file(h half) string {
	if p.archived {
		return p.String() + "." + stubSuffix
	}
	return p.String() + "." + packSuffixes[h]
}

func (p *pack) files() []string { return slices.Compact([]string{p.file(headers), p.file(payloads)}) }

// block is a decoded block.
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

// localTable reads the table of a local file.
func (f *Files) localTable(p *pack, h half) (*table, int, error) {
	info, err := f.fs.Stat(f.path(p.file(h)))
	if errors.Is(err, fs.ErrNotExist) || unreadable(err) {
		return nil, 0, errMalformed
	} else if err != nil {
		return nil, 0, err
	}
	return readTable(localFile{f, p.file(h)}, info.Size(), p.Range, h)
}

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
		t, size, err := f.localTable(p, key.half)
		switch {
		case !errors.Is(err, errMalformed):
			return t, size, err
		case p.archived:
			return &table{damaged: true}, 0, nil
		}
		t, err = walkBlocks(localFile{f, p.file(h)}, p.Range)
		return t, 8 << 10, err
	})
}

// block returns the block of a half that has an entry.
func (r Reader) block(p *pack, h half, seq uint64) (*block, error) {
	f := r.files
	t, err := f.table(p, h)
	if err != nil {
		return nil, err
	}
	var b *block
	switch {
	case !p.archived:
		b, err = f.readBlock(p, h, seq, t, localFile{f, p.file(h)}, nil)
	case t.damaged:
		err = errMalformed
	default:
		return r.await(p, h, seq, t.Copy, func() (*block, error) { return f.archivedBlock(p, h, seq, t) })
	}
	if errors.Is(err, errMalformed) {
		return nil, &DamageError{seq, Part(h), p.file(h)}
	}
	return b, err
}

// readBlock is like block, for a file with a given table. check, if not nil, sees the block before it is used.
func (f *Files) readBlock(p *pack, h half, seq uint64, t *table, file io.ReaderAt, check func(b *block, content []byte) error) (*block, error) {
	info, ok := t.blockOf(seq)
	if !ok {
		return nil, errMalformed
	}
	return cached(&f.cache, info.key(p, h, cachedBlock), func() (*block, int, error) {
		decode, ok := f.cache.take(info.key(p, h, cachedAhead)).(decoding)
		if !ok {
			var err error
			if decode, err = f.loadBlock(h, info, file, check); err != nil {
				return nil, 0, err
			}
		}
		b, err := decode()
		return b, b.size, err
	})
}

// key returns the key under which a block is cached. After a rewrite, a block that begins at the same entry may end elsewhere.
func (b blockInfo) key(p *pack, h half, what byte) cacheKey {
	return cacheKey{p, h, what, int64(b.first-p.From)<<16 | int64(b.Entries)}
}

// decoding returns a block, which it decodes at the first call. The block isn't nil, even with an error.
type decoding func() (*block, error)

// scratch has buffers for the content of blocks of headers.
var scratch = sync.Pool{New: func() any { return new([]byte) }}

// loadBlock reads a block, and leaves the decoding for later.
func (f *Files) loadBlock(h half, info blockInfo, file io.ReaderAt, check func(*block, []byte) error) (decoding, error) {
	stored := make([]byte, info.Size)
	if err := readFull(file, stored, info.offset); err != nil {
		return nil, err
	}
	return sync.OnceValues(func() (*block, error) {
		b, n := &block{Range: Range{info.first, info.first + uint64(info.Entries)}}, int(info.Entries)
		content, split := new([]byte), splitEnvelopes
		if h == headers { // they are copied out of the content
			content, split = scratch.Get().(*[]byte), splitHeaders
			defer scratch.Put(content)
		}
		var ok bool
		if *content, ok = f.codec.content((*content)[:0], h, info.first, stored); ok {
			b.parts, b.size = split(*content, n), len(*content)+64*n
		}
		switch {
		case b.parts == nil:
			return b, errMalformed
		case check != nil:
			return b, check(b, *content)
		}
		return b, nil
	}), nil
}

// aheadBlocks is the number of blocks that other cores decode ahead of a scan.
const aheadBlocks = 3

// readAhead starts to decode the blocks of a local pack that follow an entry's block, or precede it. Its goroutines
// use no file, so they may outlive Close. It ignores errors, which the scan meets when it gets there.
func (f *Files) readAhead(p *pack, seq uint64, reverse bool, last Part) {
	for range aheadBlocks {
		if reverse {
			seq -= blockEntries
		} else {
			seq += blockEntries
		}
		for h := headers; h <= halfOf(min(last, Beside)); h++ {
			t, err := f.table(p, h)
			if err != nil {
				return
			}
			// Blocks that end early have large envelopes, and would take too much memory.
			info, ok := t.blockOf(seq)
			if !ok || info.Entries != blockEntries || f.cache.get(info.key(p, h, cachedBlock)) != nil {
				continue
			}
			_, _ = cached(&f.cache, info.key(p, h, cachedAhead), func() (decoding, int, error) {
				decode, err := f.loadBlock(h, info, localFile{f, p.file(h)}, nil)
				if err == nil {
					go func() { _, _ = decode() }()
				}
				return decode, blockBytes, err
			})
		}
	}
}

// packReader reads the parts of a pack's entries. Its results belong to the cache.
type packReader struct {
	from Reader
	pack *pack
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
		if r.recent[h], err = r.from.block(r.pack, h, seq); err != nil {
			r.recent[h], r.wrong[h] = nil, wrongObject(err)
			if damage, ok := errors.AsType[*DamageError](err); ok {
				damage.Part = p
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
	parts, seq := packReader{from: r, pack: p}, entries.From
	if reverse {
		seq = entries.To - 1
	}
	aligned := seq - seq%blockEntries
	entries = Range{max(entries.From, aligned), min(entries.To, aligned+blockEntries)}
	// A long read up to the border of a block is probably part of a scan.
	border := reverse && entries.From == aligned || !reverse && entries.To == aligned+blockEntries
	if border && entries.To-entries.From >= blockEntries/4 && !p.archived {
		r.files.readAhead(p, seq, reverse, last)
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
	t, err := f.table(s.pack, payloads)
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
