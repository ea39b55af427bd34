package reread

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/exonode/exonode/internal/files/smallfile"
)

// ErrUndecided is wrapped by an attempt that says nothing about the value, such as one that got no answer.
// Try then makes no second attempt.
var ErrUndecided = errors.New("no verdict")

// Source describes a value in one or more files.
type Source[T any] struct {
	// What names the value in messages and records, such as "token in app.token".
	What  string
	Paths []string
	// Read returns the content of a path. The default is its text, of at most smallfile.Secret bytes.
	Read func(path string) ([]byte, error)
	// Parse gets one content per path. Its error must not quote a secret.
	Parse func(contents [][]byte) (T, error)
	// Check, if not nil, returns why a replacement can't work now. It isn't called for the first value, since
	// there is no better one.
	Check func(T) error
	// Describe returns all that a value configures, with a different name for each part. Only a replacement that changes
	// the result is recorded. Leave it nil for a secret: each replacement is then recorded, with nothing but What.
	Describe func(value T, contents [][]byte) []Setting
	// Late means that the program has run without the value, so the first one is recorded too.
	Late bool
	// Trial means that only another party can tell whether a replacement works. It then has to pass Try.
	Trial bool
	// TrialFor, if not 0, is the time after which a replacement applies without having passed.
	TrialFor time.Duration
}

type digest = [sha256.Size]byte

// version is one content of the files.
type version[T any] struct {
	value    T
	settings []Setting
	digest   digest
	found    time.Time
}

// File is a value that follows its files. Safe for concurrent use.
type File[T any] struct {
	set     *Set
	source  Source[T]
	fixed   bool // the files can't be read again
	listing listing
	// warned needs no lock, so that Unusable doesn't wait for a slow disk.
	warned atomic.Bool

	mu sync.Mutex // guards the fields below
	// working is in use. newest is the same, or a replacement on trial.
	working, newest *version[T]
	unusable        digest // what the last check found, if that can't work
	checked         time.Time
}

// Fixed returns a File whose value never changes.
func Fixed[T any](value T) *File[T] {
	v := &version[T]{value: value}
	return &File[T]{fixed: true, working: v, newest: v}
}

// Load reads a value, and adds it to a set, which may be nil. A pipe or "-" is read only once.
func Load[T any](set *Set, source Source[T]) (*File[T], error) {
	if source.Read == nil {
		source.Read = func(path string) ([]byte, error) { return smallfile.Text(path, smallfile.Secret) }
	}
	if err := set.RefusePipes(source.Paths...); err != nil {
		return nil, err
	}
	f := &File[T]{set: set, source: source, fixed: slices.ContainsFunc(source.Paths, special), checked: time.Now()}
	contents, sum, err := f.read()
	if err != nil {
		return nil, err
	}
	value, err := source.Parse(contents)
	if err != nil {
		return nil, err
	}
	f.working = &version[T]{value: value, settings: f.describe(value, contents), digest: sum}
	f.newest = f.working
	if source.Late {
		if err := f.admit(f.working); err != nil {
			return nil, err
		}
	}
	f.listing.settings = f.working.settings
	set.list(&f.listing)
	set.add(loaded{source.Paths, &f.warned})
	set.OnCheck(func(_ context.Context, asked bool) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.check(asked)
	})
	return f, nil
}

func (f *File[T]) describe(value T, contents [][]byte) []Setting {
	if f.source.Describe == nil {
		return nil
	}
	return f.source.Describe(value, contents)
}

// admit records a version. Nothing may use it earlier.
func (f *File[T]) admit(v *version[T]) error {
	return f.set.admit(f.source.What, &f.listing, v.settings, f.source.Describe != nil)
}

// special reports whether a path is something else than a file. Reading it again could block for ever.
func special(path string) bool {
	info, err := os.Stat(path)
	return path == "-" || err == nil && !info.Mode().IsRegular()
}

// read returns the contents and their digest, or an error and its digest.
func (f *File[T]) read() (contents [][]byte, _ digest, _ error) {
	sum := sha256.New()
	for _, path := range f.source.Paths {
		b, err := f.source.Read(path)
		if err != nil {
			return nil, sha256.Sum256([]byte(err.Error())), err
		}
		fmt.Fprintf(sum, "%d %s", len(b), b)
		contents = append(contents, b)
	}
	return contents, digest(sum.Sum(nil)), nil
}

// check reads the files. The caller holds mu.
func (f *File[T]) check(asked bool) {
	if f.fixed {
		return
	}
	f.checked = time.Now()
	next, err := f.next()
	if err == nil && next != f.newest {
		err = f.admit(next)
	}
	if err != nil {
		// A file may be in the middle of a write. So wait for a second check, unless the user has asked.
		if asked || f.unusable == next.digest {
			f.warned.Store(true)
			f.set.tell(f.source.What, next.digest, err)
		}
		f.unusable = next.digest
	} else {
		if f.unusable != (digest{}) || next != f.newest {
			f.set.forget(f.source.What)
		}
		f.newest = next
		f.unusable = digest{}
		f.warned.Store(false)
	}
	if s := &f.source; !s.Trial || s.TrialFor > 0 && time.Since(f.newest.found) >= s.TrialFor {
		f.take(f.newest)
	}
}

// next returns the version that the files have now. With an error, it has only a digest.
func (f *File[T]) next() (*version[T], error) {
	if i := slices.IndexFunc(f.source.Paths, special); i >= 0 {
		return &version[T]{digest: digest{1}}, fmt.Errorf("%s is not a regular file", f.source.Paths[i])
	}
	contents, sum, err := f.read()
	next := &version[T]{digest: sum, found: time.Now()}
	switch {
	case err != nil:
		return next, err
	case sum == f.working.digest:
		return f.working, nil
	case sum == f.newest.digest:
		return f.newest, nil
	}
	if next.value, err = f.source.Parse(contents); err == nil && f.source.Check != nil {
		err = f.source.Check(next.value)
	}
	if err == nil {
		next.settings = f.describe(next.value, contents)
	}
	return next, err
}

// take puts a version into use, unless the files have moved on. The caller holds mu.
func (f *File[T]) take(v *version[T]) {
	if v != f.working && v == f.newest {
		f.working = v
		f.set.tell(f.source.What, v.digest, nil)
	}
}

// versions returns the working and the newest version. It reads the files if no Set has done so lately.
func (f *File[T]) versions() (working, newest *version[T]) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.checked) >= checkEvery {
		f.check(false)
	}
	return f.working, f.newest
}

// Check reads the files now.
func (f *File[T]) Check() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.check(true)
}

// Unusable reports whether the set has warned that the files' current content is unusable.
func (f *File[T]) Unusable() bool { return f.warned.Load() }

// Changes reports whether the value can change.
func (f *File[T]) Changes() bool { return !f.fixed }

// Value returns the value in use.
func (f *File[T]) Value() T {
	working, _ := f.versions()
	return working.value
}

// Waiting returns when the replacement on trial was found, or the zero time if there is none.
func (f *File[T]) Waiting() time.Time {
	if working, newest := f.versions(); newest != working {
		return newest.found
	}
	return time.Time{}
}

// Try calls use with the replacement on trial. If that succeeds, the replacement takes over. If it fails,
// or if there is none, Try calls use with the working value. It returns the error of the last call.
func (f *File[T]) Try(use func(T) error) error {
	working, newest := f.versions()
	refused := use(newest.value)
	switch {
	case newest == working, errors.Is(refused, ErrUndecided):
		return refused
	case refused == nil:
		f.mu.Lock()
		defer f.mu.Unlock()
		f.take(newest)
		return nil
	}
	err := use(working.value)
	f.mu.Lock()
	defer f.mu.Unlock()
	// If both fail, the cause may be another one. If the files have become unusable since, check reports that.
	if err == nil && f.unusable == (digest{}) {
		f.set.tell(f.source.What, newest.digest, refused)
	}
	return err
}
