package ledger

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/timing/wait"
)

// memoryBucket is a bucket with versions. Package test/s3 tests the archive with a real server.
type memoryBucket struct {
	mu sync.Mutex
	// objects has each object's versions, oldest first.
	objects map[string][]string
	locked  map[string]bool
	// hook, if not nil, is called before each request, and may fail it. Downloads call it concurrently.
	hook func(op string) error
	// refuse is like hook, for the requests about an object.
	refuse func(op, name string) error
	// delay is how long Get and Stat take.
	delay time.Duration
	// tags has the tags that don't follow from the content, as after silent damage.
	tags map[string]string
	// uploads are unfinished. With exactUploads, only their own names find them, as on MinIO.
	uploads      []bucket.Upload
	exactUploads bool
	// requests counts each page of a listing too.
	requests atomic.Int64
}

func (m *memoryBucket) clone() *memoryBucket {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &memoryBucket{objects: maps.Clone(m.objects), locked: maps.Clone(m.locked)}
}

// plant adds versions of an object. A hook may call it while downloads run.
func (m *memoryBucket) plant(name string, versions ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.objects[name] = slices.Concat(m.objects[name], versions)
}

func (m *memoryBucket) do(op, name string, request func(versions []string) error) error {
	m.requests.Add(1)
	if m.hook != nil {
		if err := m.hook(op); err != nil {
			return err
		}
	}
	if m.refuse != nil {
		if err := m.refuse(op, name); err != nil {
			return err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.objects[name] == nil && !slices.Contains([]string{"put", "list", "uploads", "abort"}, op) {
		return fs.ErrNotExist
	}
	return request(m.objects[name])
}

func (m *memoryBucket) objectOf(name string) bucket.Object {
	content := m.objects[name][len(m.objects[name])-1]
	return bucket.Object{Name: name, Size: int64(len(content)), Tag: cmp.Or(m.tags[name], chain.EnvelopeHash([]byte(content)).String())}
}

func (m *memoryBucket) Put(_ context.Context, name string, r io.Reader, _ int64, lockUntil time.Time) error {
	content, err := io.ReadAll(r)
	return errors.Join(err, m.do("put", name, func(versions []string) error {
		m.objects[name], m.locked[name] = append(slices.Clip(versions), string(content)), m.locked[name] || !lockUntil.IsZero()
		return nil
	}))
}

func (m *memoryBucket) Get(ctx context.Context, name string, offset, length int64) (body io.ReadCloser, err error) {
	if m.delay > 0 && !wait.For(ctx, m.delay) {
		return nil, ctx.Err()
	}
	err = m.do("get", name, func(versions []string) error {
		body = io.NopCloser(io.NewSectionReader(strings.NewReader(versions[len(versions)-1]), offset, length))
		return nil
	})
	return body, err
}

func (m *memoryBucket) Stat(ctx context.Context, name string) (o bucket.Object, err error) {
	if m.delay > 0 && !wait.For(ctx, m.delay) {
		return o, ctx.Err()
	}
	err = m.do("stat", name, func(versions []string) error { o = m.objectOf(name); return nil })
	return o, err
}

func (m *memoryBucket) List(_ context.Context, prefix, after string) iter.Seq2[bucket.Object, error] {
	return func(yield func(bucket.Object, error) bool) {
		var found []bucket.Object
		err := m.do("list", "", func([]string) error {
			for _, name := range slices.Sorted(maps.Keys(m.objects)) {
				if strings.HasPrefix(name, prefix) && name > after {
					found = append(found, m.objectOf(name))
				}
			}
			return nil
		})
		if err != nil {
			yield(bucket.Object{}, err)
		}
		for i, o := range found {
			if i > 0 && i%bucket.PageSize == 0 {
				m.requests.Add(1)
			}
			if !yield(o, nil) {
				return
			}
		}
	}
}

func (m *memoryBucket) OldVersions(_ context.Context, name string) (n int, err error) {
	err = m.do("versions", name, func(versions []string) error { n = len(versions) - 1; return nil })
	return n, err
}

func (m *memoryBucket) DropOldVersions(_ context.Context, name string) error {
	return m.do("drop", name, func(versions []string) error {
		if m.locked[name] {
			return errors.New("a version is locked")
		}
		m.objects[name] = versions[len(versions)-1:]
		return nil
	})
}

func (m *memoryBucket) Uploads(_ context.Context, name string) (found []bucket.Upload, err error) {
	err = m.do("uploads", name, func([]string) error {
		for _, u := range m.uploads {
			if u.Name == name || !m.exactUploads && strings.HasPrefix(u.Name, name) {
				found = append(found, u)
			}
		}
		return nil
	})
	return found, err
}

func (m *memoryBucket) Abort(_ context.Context, u bucket.Upload) error {
	return m.do("abort", u.Name, func([]string) error {
		m.uploads = slices.DeleteFunc(m.uploads, func(other bucket.Upload) bool { return other == u })
		return nil
	})
}

func (m *memoryBucket) String() string { return "memory" }

// names returns the objects with a suffix, in order.
func (m *memoryBucket) names(suffix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.objects)), func(name string) bool { return !strings.HasSuffix(name, suffix) })
}

func (m *memoryBucket) options(disk vfs.FS) Options {
	o := small(disk)
	o.Archive, o.OpenBucket = "memory", func(string) (bucket.Bucket, error) { return m, nil }
	return o
}
