package segments

import (
	"context"
	"errors"
	"fmt"
)

// Reader reads entries, and decides how long to wait for the archive. It never waits for anything else but the disk.
type Reader struct {
	files *Files
	// ctx is nil if the reader doesn't use the archive.
	ctx context.Context
	// allowLost is set if any envelope that is recorded as lost may be absent, and not only an erasable one.
	allowLost bool
	// buffer may be nil. Otherwise, Read overwrites the parts that it has yielded before.
	buffer *readBuffer
}

// Waiting returns a reader that waits for the archive until ctx ends. Its error then wraps that of ctx. The download
// continues into the cache, so that a later read may find its block there.
func (f *Files) Waiting(ctx context.Context) Reader { return Reader{files: f, ctx: ctx} }

// Local returns a reader that sends no request to the archive. If it needs one, its error is an *ArchiveError.
func (f *Files) Local() Reader { return Reader{files: f} }

// reader returns the reader behind the methods of Files, which wait as long as the Archive takes.
func (f *Files) reader() Reader { return f.Waiting(context.Background()) }

var errNotLocal = errors.New("the entry is not on this node's disk, and the read cannot wait")

// maxFetches limits the downloads that may outlive their callers. Further readers wait for their turn.
const maxFetches = 256

// await returns a block of an object from the cache, or else from fetch.
func (r Reader) await(p *pack, h half, seq uint64, c Copy, fetch func() (*block, error)) (*block, error) {
	f := r.files
	if o := f.cachedObject(p, h); o != nil {
		info, _ := o.list.find(seq) // no block has the zero value's key
		if b, ok := f.cache.get(info.key(p, h, cachedBlock)).(*block); ok {
			return b, nil
		}
	}
	switch {
	case r.ctx == nil:
		return nil, &ArchiveError{Sequence: seq, Object: c.Object(Part(h)), Err: errNotLocal}
	case r.ctx.Done() == nil:
		return fetch()
	}
	var fetched struct {
		*block
		err error
	}
	done := make(chan struct{})
	if r.takeTurn() {
		f.fetches.Go(func() {
			fetched.block, fetched.err = fetch()
			<-f.turns
			close(done)
		})
	}
	select {
	case <-done:
		return fetched.block, fetched.err
	case <-r.ctx.Done():
		return nil, fmt.Errorf("wait for entry %d from the archive: %w", seq, r.ctx.Err())
	}
}

// takeTurn reports whether a download may begin. If there is room, it may even after the reader's context has ended.
func (r Reader) takeTurn() bool {
	select {
	case r.files.turns <- struct{}{}:
		return true
	default:
	}
	select {
	case r.files.turns <- struct{}{}:
		return true
	case <-r.ctx.Done():
		return false
	}
}
