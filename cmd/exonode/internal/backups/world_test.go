package backups

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"filippo.io/age"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/helpers/wait"
)

// world has a real directory, and a chain whose entries are lines of text. The command's tests have real chains.
type world struct {
	*testing.T
	dir   string
	store *faultyStore
	keys  Keys
	stop  func()

	mu       sync.Mutex // guards the fields below
	entries  []string
	epoch    uint64
	lastLoss uint64
	notFinal error
	reports  []api.BackupReport
	said     []string
	avoided  int
}

const keep = time.Hour

func inWorld(t *testing.T, story func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, dir: t.TempDir(), entries: []string{"genesis"}, stop: func() {}}
		store, err := bucket.OpenStore(w.dir)
		w.must(err)
		w.store = &faultyStore{Store: store}
		defer func() { w.stop() }()
		story(w)
	})
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// start replaces the follower with a new one.
func (w *world) start() {
	w.stop()
	f := &Follower{Store: w.store, Keys: w.keys, Every: time.Minute, Keep: keep, Open: w.open}
	f.Say = func(format string, args ...any) {
		w.change(func() { w.said = append(w.said, fmt.Sprintf(format, args...)) })
	}
	f.Warn = func(what string, err error) { f.Say("%s: %v", what, err) }
	w.stop = sync.OnceFunc(wait.Spawn(w.Context(), func(ctx context.Context) {
		if err := f.Run(ctx); err != nil {
			f.Warn("ended", err)
		}
	}))
	synctest.Wait()
}

// pass lets virtual time pass.
func (w *world) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// add appends each entry in another interval.
func (w *world) add(entries ...string) {
	for _, e := range entries {
		w.change(func() { w.entries = append(w.entries, e) })
		w.pass(time.Minute)
	}
}

func (w *world) open(context.Context) (*Source, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	entries := slices.Clone(w.entries)
	tree := new(chain.Tree)
	for _, e := range entries {
		tree.Append([]byte(e), nil)
	}
	contents := Contents{End: Point{tree.Size(), tree.Root()}, Final: w.notFinal == nil, LastLoss: w.lastLoss}
	return &Source{
		Name: "n1", Epoch: w.epoch, End: contents.End, NotFinal: w.notFinal, Tiles: tree.Reader(nil), Close: func() {},
		Avoid: func() { w.change(func() { w.avoided++ }) },
		Report: func(_ context.Context, r api.BackupReport) error {
			w.change(func() { w.reports = append(w.reports, r) })
			return nil
		},
		Write: func(_ context.Context, out io.Writer, after *chain.Tree) (Contents, error) {
			_, err := fmt.Fprintln(out, strings.Join(entries[after.Size():], " "))
			return contents, err
		},
	}, nil
}

func (w *world) list() []Series {
	w.Helper()
	all, err := List(w.Context(), w.store.Store)
	w.must(err)
	return all
}

func (w *world) has(id string) bool { return len(w.files("*"+id+"*")) > 0 }

func (w *world) files(pattern string) []string {
	names, err := filepath.Glob(filepath.Join(w.dir, pattern))
	w.must(err)
	return names
}

// restore returns the entries that a restore would get.
func (w *world) restore(until time.Time, identities ...age.Identity) (string, error) {
	s, _, err := Choose(w.Context(), w.store.Store, w.list(), until)
	if err != nil {
		return "", err
	}
	r, err := s.File(w.Context(), w.store.Store, identities).Open()
	w.must(err)
	defer r.Close()
	text, err := io.ReadAll(r)
	return strings.Join(strings.Fields(string(text)), " "), err
}

func (w *world) restores(want string, identities ...age.Identity) {
	w.Helper()
	if got, err := w.restore(time.Time{}, identities...); err != nil || got != want {
		w.Fatalf("a restore gives %q and %v, want %q; the follower said %q", got, err, want, w.said)
	}
}

func (w *world) warned(text string) {
	w.Helper()
	w.change(func() {
		if !strings.Contains(strings.Join(w.said, "\n"), text) {
			w.Errorf("the follower never said %q: %q", text, w.said)
		}
	})
}

// problem returns that of the last report.
func (w *world) problem() (text string) {
	w.change(func() { text = w.reports[len(w.reports)-1].Problem })
	return text
}

// remove deletes the files that match a pattern.
func (w *world) remove(pattern string) {
	for _, path := range w.files(pattern) {
		w.must(os.RemoveAll(path))
	}
}

func (w *world) newKey() age.Identity {
	identity, err := age.GenerateX25519Identity()
	w.must(err)
	w.keys, err = ParseKeys([]string{identity.Recipient().String()})
	w.must(err)
	return identity
}

func flipByte(path string) error {
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	content[len(content)/2] ^= 1
	return os.WriteFile(path, content, 0o600)
}

// faultyStore asks a function before and after each change whether it should fail.
type faultyStore struct {
	bucket.Store
	mu    sync.Mutex // guards fault, and what it uses
	fault func(operation string) error
}

func (s *faultyStore) set(fault func(operation string) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = fault
}

func (s *faultyStore) ask(operation string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fault == nil {
		return nil
	}
	return s.fault(operation)
}

func (s *faultyStore) around(operation string, do func() error) error {
	if err := s.ask(operation); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	return s.ask(operation)
}

func (s *faultyStore) Put(ctx context.Context, name string, r io.Reader, size int64, lock time.Time) error {
	return s.around("put", func() error { return s.Store.Put(ctx, name, r, size, lock) })
}

func (s *faultyStore) Create(ctx context.Context, name string, r io.Reader, size int64) error {
	return s.around("create", func() error { return s.Store.Create(ctx, name, r, size) })
}

func (s *faultyStore) Destroy(ctx context.Context, name string) error {
	return s.around("destroy", func() error { return s.Store.Destroy(ctx, name) })
}
