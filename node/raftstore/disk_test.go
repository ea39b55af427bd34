package raftstore_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/node/raftstore"
)

var marker = []byte("a payload that was redacted")

// hasMarker reports whether any file of a directory has the marker.
func hasMarker(t *testing.T, dir string) (found bool) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		found = found || bytes.Contains(b, marker)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// withDeleted returns stores with entries 11 to 20. The deleted entry 5 contained the marker.
func withDeleted(t *testing.T, dir string, backend raftstore.Backend) *raftstore.Stores {
	t.Helper()
	s, err := openDir(t, dir, backend)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	logs := entries(1, 20, 1)
	logs[4].Data = marker
	if err := errors.Join(s.Log.StoreLogs(logs), s.Vote.SetUint64([]byte("CurrentTerm"), 7), s.Log.DeleteRange(1, 10)); err != nil {
		t.Fatal(err)
	}
	if !hasMarker(t, dir) {
		t.Fatal("what was deleted is gone already: this test shows nothing")
	}
	return s
}

func wantLog(t *testing.T, s *raftstore.Stores, last uint64) {
	t.Helper()
	st, err := s.State()
	if err != nil || st.FirstLog != 11 || st.LastLog != last || st.Term != 7 {
		t.Fatalf("%+v, %v, want entries 11 to %d and term 7", st, err, last)
	}
	want := entries(11, last, 1)
	for i := range want {
		var l raft.Log
		if err := s.Log.GetLog(want[i].Index, &l); err != nil || !bytes.Equal(l.Data, want[i].Data) {
			t.Errorf("entry %d: %q, %v", want[i].Index, l.Data, err)
		}
	}
}

func TestRewrite(t *testing.T) {
	t.Parallel() // waits for a lock
	for _, backend := range []raftstore.Backend{raftstore.WAL, raftstore.BoltDB} {
		t.Run(string(backend), func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			s := withDeleted(t, dir, backend)
			// Raft keeps writing during the rewrite.
			appended := make(chan error)
			go func() {
				var err error
				for _, l := range entries(21, 40, 1) {
					err = errors.Join(err, s.Log.StoreLog(l))
				}
				appended <- err
			}()
			if err := errors.Join(s.Rewrite(), <-appended); err != nil {
				t.Fatal(err)
			}
			if hasMarker(t, dir) {
				t.Error("what was deleted is still in a file")
			}
			wantLog(t, s, 40)
			if _, err := openDir(t, dir, backend); !errors.Is(err, raftstore.ErrLocked) {
				t.Errorf("second open: %v, want ErrLocked", err)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			s, err := openDir(t, dir, backend)
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			wantLog(t, s, 40)
			// Rewriting an empty log works too.
			if err := errors.Join(s.Log.DeleteRange(11, 40), s.Rewrite(), s.Log.StoreLog(&raft.Log{Index: 41, Term: 1})); err != nil {
				t.Fatal(err)
			}
			if st, err := s.State(); err != nil || st.FirstLog != 41 || st.LastLog != 41 {
				t.Errorf("%+v, %v, want entry 41 alone", st, err)
			}
		})
	}
}

// TestRewriteCrash opens what a crash leaves at each step of a rewrite.
func TestRewriteCrash(t *testing.T) {
	leave := func(path func(string) string, name string) error {
		return errors.Join(os.MkdirAll(path(name), 0o700), os.WriteFile(path(name+"/segment"), marker, 0o600))
	}
	for name, tc := range map[string]struct {
		backend raftstore.Backend
		rewrite bool // a complete rewrite precedes the crash
		crash   func(path func(string) string) error
	}{
		"new log half written":           {raftstore.WAL, false, func(path func(string) string) error { return leave(path, "wal2") }},
		"name half written":              {raftstore.WAL, false, func(path func(string) string) error { return os.WriteFile(path("wal.name.tmp"), []byte("wa"), 0o600) }},
		"old log not removed":            {raftstore.WAL, true, func(path func(string) string) error { return leave(path, "wal") }},
		"new database half written":      {raftstore.BoltDB, false, func(path func(string) string) error { return os.WriteFile(path("raft.db.tmp"), marker, 0o600) }},
		"another database after the old": {raftstore.BoltDB, true, func(path func(string) string) error { return os.WriteFile(path("raft.db.tmp"), marker, 0o600) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			s := withDeleted(t, dir, tc.backend)
			if tc.rewrite {
				if err := s.Rewrite(); err != nil {
					t.Fatal(err)
				}
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			if err := tc.crash(func(name string) string { return filepath.Join(dir, name) }); err != nil {
				t.Fatal(err)
			}
			s, err := openDir(t, dir, tc.backend)
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			wantLog(t, s, 20)
			if got := hasMarker(t, dir); got == tc.rewrite {
				t.Errorf("the deleted bytes are there: %v", got)
			}
			if err := s.Rewrite(); err != nil || hasMarker(t, dir) {
				t.Errorf("after another rewrite the bytes are there: %v", err)
			}
			wantLog(t, s, 20)
		})
	}
}

// TestRewriteDuringTruncation deletes entries while a rewrite copies them. The rewritten log must not
// contain the deleted entries.
func TestRewriteDuringTruncation(t *testing.T) {
	for _, backend := range []raftstore.Backend{raftstore.WAL, raftstore.BoltDB} {
		t.Run(string(backend), func(t *testing.T) {
			t.Parallel()
			s := withDeleted(t, t.TempDir(), backend)
			cut := make(chan error)
			go func() {
				var err error
				for round := range byte(10) { // like a follower whose entries conflict with its leader's
					logs := entries(16, 20, 1)
					logs[4].Data = []byte{round}
					err = errors.Join(err, s.Log.DeleteRange(16, 20), s.Log.StoreLogs(logs))
				}
				cut <- err
			}()
			if err := errors.Join(s.Rewrite(), <-cut); err != nil {
				t.Fatal(err)
			}
			var l raft.Log
			if err := s.Log.GetLog(20, &l); err != nil || !bytes.Equal(l.Data, []byte{9}) {
				t.Errorf("entry 20 is %x, %v, want that of the last round", l.Data, err)
			}
			if err := errors.Join(s.Log.DeleteRange(20, 20), s.Log.StoreLogs(entries(20, 20, 1))); err != nil {
				t.Fatal(err)
			}
			wantLog(t, s, 20)
		})
	}
}

func TestUnknownLogName(t *testing.T) {
	dir := t.TempDir()
	if err := withDeleted(t, dir, raftstore.WAL).Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "wal.name"), []byte("../other"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := openDir(t, dir, raftstore.WAL); !errors.Is(err, raftstore.ErrDamaged) {
		t.Errorf("%v, want ErrDamaged", err)
	}
}
