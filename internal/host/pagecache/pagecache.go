// Package pagecache stops append-only files from filling the operating system's cache. Their writes
// then reuse the same memory, which is much cheaper than new memory in a virtual machine. Releasing
// pages is only advice: reads still work, and fill the cache again.
package pagecache

// step is how many bytes are released together. The kernel only frees whole folios, of up to 2 MiB.
const step = 4 << 20

// File is an open file.
type File interface{ Fd() uintptr }

// Trail follows the end of one file. The zero value starts at its beginning.
type Trail struct{ released int64 }

// Release releases the pages before an offset, up to which the file is synced. It may leave up to 4 MiB
// for a later call.
func (t *Trail) Release(f File, before int64) {
	if offset, length := t.advance(before); length > 0 {
		release(f.Fd(), offset, length)
	}
}

// advance returns the next range to release, which may be empty.
func (t *Trail) advance(before int64) (offset, length int64) {
	offset = t.released
	t.released = max(t.released, before/step*step)
	return offset, t.released - offset
}

// End releases the rest of a synced file, and resets t.
func (t *Trail) End(f File) {
	release(f.Fd(), t.released, 0)
	t.released = 0
}
