package segments

import "slices"

// Source calls yield for the entries from from on, with all their parts. It yields at least one entry, or
// returns an error. It must not go beyond to, and must leave the parts unchanged until its next call.
type Source func(from, to uint64, yield func(uint64, *Entry)) error

// Source returns the files' own entries, without the envelopes that are lost. yield may keep the parts.
func (f *Files) Source() Source { return f.source(nil) }

// BufferedSource is like Source, but each call may overwrite the parts from the previous one. Its buffer has
// payloads, and no erasure reaches it. So use it for one Draft or Expect, and then drop it.
func (f *Files) BufferedSource() Source { return f.source(new(readBuffer)) }

func (f *Files) source(buffer *readBuffer) Source {
	return func(from, to uint64, yield func(uint64, *Entry)) error {
		r := f.reader()
		r.allowLost = true
		r.buffer = buffer
		return r.Read(from, min(to, from+blockEntries), false, Tiles, blockBytes, yield)
	}
}

// readBuffer is memory that successive reads of plain data files share. With a nil one, each read gets its own.
type readBuffer []byte

// zeros returns n zeros, which are valid until the next call.
func (b *readBuffer) zeros(n int64) []byte {
	if b == nil {
		return make([]byte, n)
	}
	clear(*b)
	*b = slices.Grow((*b)[:0], int(n))[:n]
	return *b
}
