package segments

import "bytes"

// tailBytes is how much of an object's end is requested to find its table. Most tables fit.
const tailBytes = 20 << 10

// object is a half of an archived pack.
type object struct {
	files *Files
	pack  *pack
	half  half
	name  string
	// list only says where the blocks are, and isn't trusted.
	list blockList
}

// objectKey returns the key under which a half of an archived pack is cached.
func objectKey(p *pack, h half) cacheKey {
	return cacheKey{pack: p, half: h, what: cachedList, ownList: p.moved.Load() || p.unsaved != nil}
}

// cachedObject returns a half of an archived pack, or nil if it isn't open.
func (f *Files) cachedObject(p *pack, h half) *object {
	o, _ := f.cache.get(objectKey(p, h)).(*object)
	return o
}

// objectSource is a half of an archived pack before it is opened.
type objectSource struct {
	files *Files
	key   cacheKey
	name  string
	// list is that of the stub. It is empty if the object's own list is needed.
	list blockList
}

func (f *Files) sourceOf(p *pack, h half, stub *table) objectSource {
	s := objectSource{files: f, key: objectKey(p, h), name: stub.Copy.Object(Part(h))}
	if !s.key.ownList {
		s.list = stub.Objects[h]
	}
	return s
}

func (s objectSource) needsRequest() bool { return len(s.list) == 0 }

func (s objectSource) open() (*object, error) {
	if s.files.archive == nil {
		return nil, ErrNoArchive
	}
	return cached(&s.files.cache, s.key, func() (_ *object, _ int, err error) {
		o := &object{files: s.files, pack: s.key.pack, half: s.key.half, name: s.name, list: s.list}
		if s.needsRequest() {
			o.list, err = o.ownList()
		}
		return o, o.list.size(), err
	})
}

// ownList downloads the list in the object's table. If the pack is being examined, it checks the whole table.
func (o *object) ownList() (blockList, error) {
	size, err := o.files.archive.Size(o.name)
	if err != nil {
		return nil, err
	}
	r := objectReader{o, nil, size}
	if size > 0 {
		tail := make([]byte, min(size, tailBytes))
		if err := readFull(r, tail, size-int64(len(tail))); err != nil {
			return nil, err
		}
		r = objectReader{o, tail, size - int64(len(tail))}
	}
	if o.pack.unsaved == nil {
		return readList(r, size, o.pack.Range)
	}
	t, err := readTable(r, size, o.pack.Range, o.half, false)
	if err != nil {
		return nil, err
	}
	return t.Blocks, nil
}

// objectReader reads an object whose bytes from tailAt on are known.
type objectReader struct {
	*object
	tail   []byte
	tailAt int64
}

// ReadAt implements io.ReaderAt.
func (r objectReader) ReadAt(b []byte, at int64) (int, error) {
	if at >= r.tailAt {
		return bytes.NewReader(r.tail).ReadAt(b, at-r.tailAt)
	}
	n := min(int64(len(b)), r.tailAt-at)
	if err := r.files.archive.ReadAt(r.name, b[:n], at); err != nil {
		return 0, err
	}
	return int(n) + copy(b[n:], r.tail), nil
}

// block returns a decoded block. check is as for decodeBlock.
func (o *object) block(info blockInfo, check func(*block, []byte) error) (*block, error) {
	return cached(&o.files.cache, info.key(o.pack, o.half, cachedBlock), func() (*block, int, error) {
		wanted := objectBlock{o, info}
		wanted.planScan()
		stored, err := o.files.downloads.read(wanted)
		if err != nil {
			return nil, 0, err
		}
		b, err := o.files.decodeBlock(o.half, info, info.Range, stored, check)
		return b, b.size, err
	})
}

// objectBlock is the place of a block in the archive.
type objectBlock struct {
	object *object
	blockInfo
}

// key returns the key of the block's download.
func (b objectBlock) key() cacheKey {
	return b.blockInfo.key(b.object.pack, b.object.half, cachedDownload)
}

// memory is roughly what the block's download takes.
func (b objectBlock) memory() int64 { return b.size + itemBytes }

// wasRead reports whether a reader has asked for the block lately. Its download is then in the cache.
func (b objectBlock) wasRead() bool { return b.object.files.cache.get(b.key()) != nil }
