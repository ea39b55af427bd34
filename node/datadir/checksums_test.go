package datadir

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/chaos/corrupt"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/test/kit/level"
)

var rules = []sumRule{{Pattern: "*.key", Remedy: damage.Rejoin}, {Pattern: "*.json", Remedy: damage.Reset}}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// filled returns a checksum list in force, with an adopted file, a created one and a replaced one.
func filled(t *testing.T) (*checksums, string) {
	t.Helper()
	dir := t.TempDir()
	v := newChecksums(dir, rules)
	must(t, atomicfile.Replace(v, filepath.Join(dir, "adopted.key"), []byte("a key")))
	must(t, v.Adopt())
	must(t, atomicfile.Replace(v, filepath.Join(dir, "created.json"), []byte(`{"next":1}`)))
	for _, content := range []string{`{"next":20}`, `{"next":300}`} {
		must(t, atomicfile.Replace(v, filepath.Join(dir, "replaced.json"), []byte(content)))
	}
	return v, dir
}

// restart returns the damage that a new process finds.
func restart(t *testing.T, dir string) (*checksums, []*damage.Error) {
	t.Helper()
	v := newChecksums(dir, rules)
	if d, ok := errors.AsType[*damage.Error](v.Load()); ok {
		return v, []*damage.Error{d}
	}
	found, err := v.Check()
	must(t, err)
	return v, found
}

// TestDamage checks that each kind of damage to each file is found, and blamed on that file.
func TestDamage(t *testing.T) {
	remedies := map[string]damage.Remedy{sumsFile: damage.Rejoin, "adopted.key": damage.Rejoin, "created.json": damage.Reset, "replaced.json": damage.Reset}
	r := rand.New(rand.NewPCG(1, 2))
	for _, name := range []string{sumsFile, "adopted.key", "created.json", "replaced.json"} {
		for _, kind := range corrupt.Kinds {
			running, dir := filled(t)
			path := filepath.Join(dir, name)
			what, err := corrupt.File(vfs.Default, path, kind, r)
			must(t, err)
			_, atStart := restart(t, dir)
			byScrub, err := running.Check()
			must(t, err)
			for _, found := range [][]*damage.Error{atStart, byScrub} {
				if len(found) != 1 || found[0].Path != path || found[0].Remedy != remedies[name] {
					t.Errorf("%s, %s: found %v", name, what, found)
				}
			}
			// A missing file must not look like one that never existed.
			if _, err := running.ReadFile(path); name != sumsFile && (!errors.As(err, new(*damage.Error)) || errors.Is(err, fs.ErrNotExist)) {
				t.Errorf("%s, %s: a read returns %v", name, what, err)
			}
		}
	}
}

// TestCrash checks that neither half of a change looks like damage, even twice in a row.
func TestCrash(t *testing.T) {
	level.RaceNightly(t)
	v, dir := filled(t)
	replaced := filepath.Join(dir, "replaced.json")
	for _, lost := range []string{`{"next":4000}`, `{"next":50000}`} {
		must(t, atomicfile.Replace(v, replaced, []byte(lost)))
		must(t, os.WriteFile(replaced, []byte(`{"next":300}`), 0o600)) // the rename didn't happen
		var found []*damage.Error
		if v, found = restart(t, dir); len(found) > 0 {
			t.Fatalf("after an interrupted replacement: %v", found)
		}
	}
	unlisted := filepath.Join(dir, "unlisted.key")
	must(t, os.WriteFile(unlisted, []byte("a key"), 0o600))
	must(t, v.Remove(filepath.Join(dir, "created.json")))
	v, found := restart(t, dir)
	if len(found) > 0 {
		t.Fatalf("after a removal and an interrupted creation: %v", found)
	}
	must(t, v.Adopt())
	must(t, os.Remove(unlisted))
	if _, found = restart(t, dir); len(found) != 1 || !errors.Is(found[0], errMissing) {
		t.Errorf("the adopted file was removed, and a start finds %v", found)
	}
}

func TestChangeAndDrop(t *testing.T) {
	v, dir := filled(t)
	key := filepath.Join(dir, "adopted.key")
	must(t, v.Change(key, func() error { return os.WriteFile(key, []byte("the next key"), 0o600) }))
	must(t, os.WriteFile(filepath.Join(dir, "created.json"), nil, 0o600))
	must(t, v.Drop(filepath.Join(dir, "created.json")))
	v, found := restart(t, dir)
	if len(found) > 0 || v.Lists("created.json") || !v.Expects("adopted.key", []byte("the next key")) || v.Expects("adopted.key", []byte("a key")) {
		t.Errorf("found %v, or the checksum list is out of date", found)
	}
}

// TestNotInForce checks that nothing is added to a directory that older builds may still use.
func TestNotInForce(t *testing.T) {
	dir := t.TempDir()
	must(t, atomicfile.Replace(newChecksums(dir, rules), filepath.Join(dir, "a.key"), []byte("a key")))
	if names, err := corrupt.Files(vfs.Default, dir); err != nil || len(names) != 1 {
		t.Errorf("the directory has %v (%v)", names, err)
	}
}
