package backupstore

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
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/erasure/backupreports"
)

// world has a real directory, and a chain whose entries are lines of text. The command's tests have real chains.
type world struct {
	*testing.T
	dir   string
	store *faultyStore
	keys  Keys
	// every and keep are for the next follower.
	every, keep time.Duration
	stop        func()

	mu       sync.Mutex // guards the fields below
	entries  []string
	erased   []string
	record   backupreports.Record
	epoch    uint64
	lastLoss uint64
	founded  int64 // the first entry's time
	notFinal error
	reports  []api.BackupReport
	said     []string
	avoided  int
	// ownAhead and nodeAhead are the errors of the writer's clock and of the node's.
	ownAhead, nodeAhead time.Duration
}

const keep = time.Hour

func inWorld(t *testing.T, story func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, dir: t.TempDir(), entries: []string{"genesis"}, stop: func() {}, every: time.Minute, keep: keep}
		store, err := bucket.OpenStore(w.dir)
		w.must(err)
		w.store = &faultyStore{Store: store, locked: map[string]time.Time{}, unreadable: map[string]error{}}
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
	f := &Follower{Store: w.store, Keys: w.keys, Every: w.every, Keep: w.keep, Open: w.open}
	f.Now = func() (now time.Time) {
		w.change(func() { now = time.Now().Add(w.ownAhead) })
		return now
	}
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

func (w *world) open(context.Context, []uint64) (*Source, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	entries := slices.Clone(w.entries)
	tree := new(chain.Tree)
	for i, e := range entries {
		tree.Append([]byte(e), nil)
		if slices.Contains(w.erased, e) {
			entries[i] = "-"
		}
	}
	contents := Contents{End: Point{tree.Size(), tree.Root()}, Final: w.notFinal == nil, LastLoss: w.lastLoss}
	nodeAhead := w.nodeAhead
	founded := w.founded
	return &Source{
		Clock: func() time.Time { return time.Now().Add(nodeAhead) },
		First: func() (FirstEntry, error) {
			return FirstEntry{Hash: chain.EnvelopeHash([]byte(entries[0])), Time: founded}, nil
		},
		Name: "n1", Epoch: w.epoch, End: contents.End, NotFinal: w.notFinal, Tiles: tree.Reader(nil), Close: func() {},
		Avoid: func() { w.change(func() { w.avoided++ }) },
		Report: func(_ context.Context, r api.BackupReport) error {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.note(r)
		},
		Write: func(_ context.Context, out io.Writer, after *chain.Tree) (Contents, error) {
			_, err := fmt.Fprintln(out, strings.Join(entries[after.Size():], " "))
			return contents, err
		},
	}, nil
}

func (w *world) list() []Series {
	w.Helper()
	all, err := List(w.Context(), w.store)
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
	s, _, err := Choose(w.Context(), w.store, w.list(), until)
	if err != nil {
		return "", err
	}
	r, err := s.File(w.Context(), w.store, identities).Open()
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

// report returns the last one.
func (w *world) report() (r api.BackupReport) {
	w.change(func() { r = w.reports[len(w.reports)-1] })
	return r
}

func (w *world) problem() string { return w.report().Problem }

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
