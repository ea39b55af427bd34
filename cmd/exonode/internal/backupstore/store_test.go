package backupstore

import (
	"context"
	"errors"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/bucket"
)

// faultyStore gives a directory the features of a bucket. The tests in test/s3 show the same with real servers.
type faultyStore struct {
	bucket.Store

	mu sync.Mutex // guards the fields below, and what fault uses
	// fault says before and after each change whether it should fail.
	fault func(operation string) error
	// unreadable has the errors of the objects whose names contain a text.
	unreadable map[string]error
	// hidden has the names of the objects that exist only behind a delete marker.
	hidden []string
	// retention is how long new objects are locked. locked has the end of each object's lock.
	retention time.Duration
	locked    map[string]time.Time
	rules     []bucket.Rule
	room      *int64
	// requests counts the reads and the pages of listings.
	requests int
}

func (s *faultyStore) edit(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *faultyStore) set(fault func(operation string) error) { s.edit(func() { s.fault = fault }) }

// refuse makes one operation fail.
func (s *faultyStore) refuse(operation, why string) {
	s.set(func(asked string) error { return map[string]error{operation: errors.New(why)}[asked] })
}

func (s *faultyStore) ask(operation string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fault == nil {
		return nil
	}
	return s.fault(operation)
}

func (s *faultyStore) around(operation, name string, do func() error) error {
	if err := s.ask(operation); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	s.edit(func() {
		if s.retention > 0 && operation != "destroy" {
			s.locked[name] = time.Now().Add(s.retention)
		}
	})
	return s.ask(operation)
}

func (s *faultyStore) Put(ctx context.Context, name string, r io.Reader, size int64, lock time.Time) error {
	return s.around("put", name, func() error { return s.Store.Put(ctx, name, r, size, lock) })
}

func (s *faultyStore) Create(ctx context.Context, name string, r io.Reader, size int64) error {
	return s.around("create", name, func() error { return s.Store.Create(ctx, name, r, size) })
}

func (s *faultyStore) Destroy(ctx context.Context, name string) error {
	return s.around("destroy", name, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		for object, until := range s.locked {
			if strings.HasPrefix(object, name) && until.After(time.Now()) {
				return errors.New("locked")
			}
		}
		s.hidden = slices.DeleteFunc(s.hidden, func(object string) bool { return strings.HasPrefix(object, name) })
		return s.Store.Destroy(ctx, name)
	})
}

func (s *faultyStore) mayRead(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	for _, text := range slices.Sorted(maps.Keys(s.unreadable)) {
		if strings.Contains(name, text) {
			return s.unreadable[text]
		}
	}
	return nil
}

func (s *faultyStore) Read(ctx context.Context, name string) (io.ReadCloser, error) {
	return s.Get(ctx, name, 0, -1)
}

func (s *faultyStore) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	r, err := s.Store.Get(ctx, name, offset, length)
	if refusal := s.mayRead(name); refusal != nil && err == nil {
		return nil, errors.Join(refusal, r.Close())
	}
	return r, err
}

func (s *faultyStore) Stat(ctx context.Context, name string) (bucket.Object, error) {
	s.edit(func() { s.requests++ })
	return s.Store.Stat(ctx, name)
}

func (s *faultyStore) List(ctx context.Context, prefix, after string) iter.Seq2[bucket.Object, error] {
	return func(yield func(bucket.Object, error) bool) {
		s.edit(func() { s.requests++ })
		listed := 0
		for object, err := range s.Store.List(ctx, prefix, after) {
			listed++
			if listed%bucket.PageSize == 0 {
				s.edit(func() { s.requests++ })
			}
			if !yield(object, err) {
				return
			}
		}
	}
}

func (s *faultyStore) Lifecycle(context.Context, string) (rules []bucket.Rule, _ error) {
	s.edit(func() { rules = s.rules })
	return rules, nil
}

func (s *faultyStore) Lock(_ context.Context, name string) (lock bucket.Lock, _ error) {
	s.edit(func() { lock = bucket.Lock{Until: s.locked[name], Period: s.retention} })
	return lock, nil
}

func (s *faultyStore) FoldersWithVersions(_ context.Context, wanted func(string) bool) (folders []string, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range s.hidden {
		if folder, _, found := strings.Cut(name, "/"); found && wanted(folder) && !slices.Contains(folders, folder) {
			folders = append(folders, folder)
		}
	}
	return folders, nil
}

func (s *faultyStore) Room() (bytes int64, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.room == nil {
		return 0, false
	}
	return *s.room, true
}
