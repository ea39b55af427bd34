package outfile

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantFiles(t *testing.T, dir string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	must(t, err)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("files %v, want %v", got, want)
	}
}

// TestRemoveLeftovers checks that RemoveLeftovers removes what killed commands left, and nothing else.
func TestRemoveLeftovers(t *testing.T) {
	dir := t.TempDir()
	live, err := NewTempDir(dir, "live")
	must(t, err)
	defer live.Remove()
	kept, err := NewTempDir(dir, "kept")
	must(t, err)
	must(t, kept.Keep())
	const old, recent, linked = ".exonode-AAAAAAAAAAAAAAAAAAAAAAAAAA", ".exonode-BBBBBBBBBBBBBBBBBBBBBBBBBB", "exonode-CCCCCCCCCC.tmp"
	want := []string{"out", "exonode-notes.tmp", recent, linked, filepath.Base(live.Path), filepath.Base(kept.Path)}

	must(t, Write(t.Context(), filepath.Join(dir, "out"), 0o600, func(*os.File) error {
		must(t, os.MkdirAll(filepath.Join(dir, "exonode-bench-DDDDDDDDDD.tmp", "n1"), 0o700))
		for _, name := range []string{".exonode-EEEEEEEEEE.tmp", "exonode-notes.tmp", old, recent} {
			put(t, dir, name, 0o600)
		}
		must(t, os.Chtimes(filepath.Join(dir, old), time.Time{}, time.Now().Add(-2*time.Hour)))
		link(t, dir, "exonode-notes.tmp", linked)
		RemoveLeftovers(dir) // as another command would, while this one writes
		return nil
	}))
	wantFiles(t, dir, want...)
}

// TestUndo checks that the next run removes a group's files, unless they have changed.
func TestUndo(t *testing.T) {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	g, err := Begin(in("last"))
	must(t, err)
	if _, err := Begin(in("last")); !errors.Is(err, errBusy) {
		t.Errorf("a second command at the same time: %v", err)
	}
	put(t, dir, "users", 0o600)
	if err := g.Create(in("users"), []byte("old"), 0o600); !errors.Is(err, os.ErrExist) {
		t.Errorf("an existing file: %v", err)
	}
	for _, name := range []string{"same", "edited", "used"} {
		must(t, g.Create(in(name), []byte("new"), 0o600))
	}
	for _, name := range []string{"dir", "added"} {
		must(t, g.CreateDir(in(name), map[string][]byte{"a": []byte("new")}))
	}
	g.Close()
	put(t, dir, "edited", 0o600)
	put(t, in("added"), "b", 0o600)

	g, err = Begin(in("last"))
	must(t, err)
	must(t, g.Undo(in("used")))
	g.Close()
	wantFiles(t, dir, "users", "edited", "used", "added")
	wantFiles(t, in("added"), "b")
}

// TestForeignJournal checks that nobody can plant a token or a list of files to remove in a shared directory.
func TestForeignJournal(t *testing.T) {
	dir := t.TempDir()
	const name = ".exonode-unfinished-token"
	put(t, dir, name, 0o666)
	if err := os.Chown(filepath.Join(dir, name), os.Geteuid()+1, -1); err != nil {
		t.Skip(err)
	}
	if _, err := OpenJournal(filepath.Join(dir, "token")); err == nil || !strings.Contains(err.Error(), "another user's") {
		t.Errorf("error %v", err)
	}
}
