//level:full

package reread_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/files/reread"
)

// writers are the ways in which programs replace the file "secret" in a directory.
var writers = map[string]func(dir, text string) error{
	"in place": func(dir, text string) error { return os.WriteFile(filepath.Join(dir, "secret"), []byte(text), 0o600) },
	"rename": func(dir, text string) error {
		next := filepath.Join(dir, "next")
		return errors.Join(os.WriteFile(next, []byte(text), 0o600), os.Rename(next, filepath.Join(dir, "secret")))
	},
	"kubernetes": func(dir, text string) error {
		data, err := os.MkdirTemp(dir, "..")
		_ = os.Symlink("..data/secret", filepath.Join(dir, "secret")) // only the first time
		return errors.Join(err, os.WriteFile(filepath.Join(data, "secret"), []byte(text), 0o600),
			os.Symlink(data, filepath.Join(dir, "..tmp")), os.Rename(filepath.Join(dir, "..tmp"), filepath.Join(dir, "..data")))
	},
}

// rig follows a file whose valid contents end with a full stop.
type rig struct {
	*reread.File[string]
	t     *testing.T
	write func(string)
	mu    sync.Mutex // guards said
	said  []string
}

func eachWriter(t *testing.T, source reread.Source[string], test func(*rig)) {
	for name, write := range writers {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir, set, r := t.TempDir(), new(reread.Set), &rig{t: t}
				r.write = func(text string) {
					if err := write(dir, text); err != nil {
						t.Fatal(err)
					}
				}
				r.write("old.")
				set.OnChange(func(_ string, err error) {
					r.mu.Lock()
					defer r.mu.Unlock()
					r.said = append(r.said, fmt.Sprint(err))
				})
				source.Paths, source.Parse = []string{filepath.Join(dir, "secret")}, func(b [][]byte) (string, error) {
					if text, ok := strings.CutSuffix(string(b[0]), "."); ok {
						return text, nil
					}
					return "", errors.New("malformed")
				}
				var err error
				if r.File, err = reread.Load(set, source); err != nil {
					t.Fatal(err)
				}
				go set.Run(t.Context())
				time.Sleep(time.Second / 2) // between two checks
				test(r)
			})
		})
	}
}

// after checks the value, and what was reported since the last call.
func (r *rig) after(d time.Duration, value string, said ...string) {
	r.t.Helper()
	time.Sleep(d)
	got := r.Value()
	r.mu.Lock()
	defer r.mu.Unlock()
	if got != value || !slices.Equal(r.said, said) {
		r.t.Errorf("the value is %q, and the reports are %q; want %q and %q", got, r.said, value, said)
	}
	r.said = nil
}

const taken = "<nil>"

func TestReplace(t *testing.T) {
	eachWriter(t, reread.Source[string]{}, func(r *rig) {
		r.write("")
		r.after(time.Second, "old") // it may be in the middle of a write
		r.write("new.")
		r.after(time.Second, "new", taken)
		for range 2 {
			r.write("ne")
			r.after(time.Minute, "new", "malformed")
			r.write("new.")
			r.after(time.Minute, "new")
		}
	})
}

func TestTrial(t *testing.T) {
	trial := time.Hour // the file is read once per second
	if testing.Short() {
		trial = 10 * time.Minute
	}
	eachWriter(t, reread.Source[string]{Trial: true, TrialFor: trial}, func(r *rig) {
		try := func(works string, refusal error, want ...string) {
			r.t.Helper()
			var tried []string
			err := r.Try(func(value string) error {
				tried = append(tried, value)
				if value != works {
					return refusal
				}
				return nil
			})
			if !slices.Equal(tried, want) || (err == nil) != slices.Contains(want, works) {
				r.t.Errorf("tried %q, want %q; error %v", tried, want, err)
			}
		}
		refused := errors.New("refused")
		r.write("new.")
		r.after(time.Minute, "old")
		try("", reread.ErrUndecided, "new")
		try("", refused, "new", "old")
		r.after(time.Minute, "old")
		try("old", refused, "new", "old")
		try("old", refused, "new", "old")
		r.after(time.Minute, "old", "refused")
		r.write("ne")
		r.after(time.Minute, "old", "malformed")
		try("old", refused, "new", "old")
		r.after(time.Minute, "old") // the two warnings don't alternate
		try("new", refused, "new")
		try("old", refused, "new")
		r.after(time.Minute, "new", taken)
		r.write("newer.")
		r.after(trial-time.Minute, "new")
		r.after(2*time.Minute, "newer", taken)
	})
}
