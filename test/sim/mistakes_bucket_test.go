package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/bucket"
)

// object is the current version of an object in the archive. world.mu guards it.
type object struct {
	name, tag string
	content   []byte
	// payloads are those that it was written with. older has those of each earlier version.
	payloads payloadSet
	older    []payloadSet
	// by wrote it, or is nil for the operator.
	by      *branch
	written time.Time
	// tree is the size of the chain that a checkpoint or a handover shows, until a later handover retires it.
	tree uint64
	// damaged is when a bit was flipped, and met when a node of the real cluster first came across that: by reading the
	// object's last byte if inTable is set, and otherwise the damaged block.
	damaged, met time.Time
	inTable      bool
	// read has the time at which each node last read it while it was intact.
	read map[*life]time.Time
}

func (o *object) intact() bool { return o != nil && o.damaged.IsZero() }

func (o *object) describe() bucket.Object {
	return bucket.Object{Name: o.name, Size: int64(len(o.content)), Tag: o.tag}
}

// memoryBucket is one client's access to the archive, which keeps versions. It tells the checker what the client does.
type memoryBucket struct {
	w *world
	// b and l are nil for the operator.
	b *branch
	l *life
	// instant is set in the copy that serves a read.
	instant bool
}

// answerTime is how long an answer of the archive travels, except to a read. A node may read an entry while it holds a
// mutex, and the bubble's time stands still while another goroutine waits for that.
const answerTime = 2 * time.Millisecond

// request runs do, unless the client has crashed or the archive is down for it.
func (m memoryBucket) request(ctx context.Context, do func() error) error {
	if !m.instant {
		defer time.Sleep(answerTime)
	}
	m.w.mu.Lock()
	defer m.w.mu.Unlock()
	if m.l != nil && (!m.l.alive() || time.Now().Before(m.b.outageEnds)) {
		return errors.New("the archive is down")
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return do()
}

// requestOf is like request, for an object that must exist.
func (m memoryBucket) requestOf(ctx context.Context, name string, do func(*object)) error {
	return m.request(ctx, func() error {
		o := m.w.objects[name]
		if o == nil {
			return fmt.Errorf("%s: %w", name, fs.ErrNotExist)
		}
		do(o)
		return nil
	})
}

func (m memoryBucket) String() string { return "/archive" }

func (m memoryBucket) Put(ctx context.Context, name string, r io.Reader, _ int64, _ time.Time) error {
	content, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return m.request(ctx, func() error {
		w, old := m.w, m.w.objects[name]
		w.puts++
		o := &object{name: name, tag: fmt.Sprint(w.puts), content: content, by: m.b, written: time.Now(), read: map[*life]time.Time{}}
		if old != nil {
			o.older = append(old.older, old.payloads)
		}
		if strings.HasSuffix(name, ".payloads") {
			o.payloads = payloadsIn(unpack(content))
			w.checkUpload(m.l, old, o)
		} else if strings.Contains(name, "/checkpoints/") {
			o.tree, _ = strconv.ParseUint(strings.Split(string(content), "\n")[1], 10, 64) // 0 would fail awaitPublished
		}
		w.objects[name] = o
		return nil
	})
}

func (m memoryBucket) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	m.instant = true
	var content []byte
	err := m.requestOf(ctx, name, func(o *object) {
		content = o.content[min(offset, int64(len(o.content))):]
		if length >= 0 {
			content = content[:min(length, int64(len(content)))]
		}
		readsEnd := offset+int64(len(content)) >= int64(len(o.content)) // a node that has the table reads only blocks
		if o.intact() {
			o.read[m.l] = time.Now()
		} else if m.b == m.w.real && o.inTable && readsEnd {
			m.w.noteMet(o)
		}
	})
	return io.NopCloser(bytes.NewReader(content)), err
}

func (m memoryBucket) Stat(ctx context.Context, name string) (found bucket.Object, err error) {
	m.instant = true
	err = m.requestOf(ctx, name, func(o *object) { found = o.describe() })
	return found, err
}

func (m memoryBucket) List(ctx context.Context, prefix, after string) iter.Seq2[bucket.Object, error] {
	return func(yield func(bucket.Object, error) bool) {
		var found []bucket.Object
		err := m.request(ctx, func() error {
			for _, name := range slices.Sorted(maps.Keys(m.w.objects)) {
				if strings.HasPrefix(name, prefix) && name > after {
					found = append(found, m.w.objects[name].describe())
				}
			}
			return nil
		})
		if err != nil {
			yield(bucket.Object{}, err)
		}
		for _, o := range found {
			if !yield(o, nil) {
				return
			}
		}
	}
}

func (m memoryBucket) OldVersions(ctx context.Context, name string) (n int, err error) {
	err = m.request(ctx, func() error {
		if o := m.w.objects[name]; o != nil {
			n = len(o.older)
		}
		return nil
	})
	return n, err
}

func (m memoryBucket) DropOldVersions(ctx context.Context, name string) error {
	return m.requestOf(ctx, name, func(o *object) { o.older = nil })
}

// Uploads finds none, since Put is one request.
func (m memoryBucket) Uploads(ctx context.Context, _ string) ([]bucket.Upload, error) {
	return nil, m.request(ctx, func() error { return nil })
}

func (m memoryBucket) Abort(context.Context, bucket.Upload) error {
	return errors.New("the archive has no uploads")
}
