//level:full

package raftstore_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/chaos/corrupt"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/node/raftstore"
)

var trials = flag.Int("trials", 12, "trials per file and kind of damage")

var bothBackends = []raftstore.Backend{raftstore.WAL, raftstore.BoltDB}

func smallConfig(dir string, backend raftstore.Backend) raftstore.Config {
	return raftstore.Config{Dir: dir, Backend: backend, SegmentBytes: 16 << 10, WriteTimeout: time.Minute, Fatal: func(error) {}}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// appendTwos appends entries of term 3, two per write.
func appendTwos(s *raftstore.Stores, from, to uint64) (err error) {
	logs := entries(from, to, 3)
	for _, l := range logs {
		l.Data = bytes.Repeat(fmt.Appendf(nil, "entry %d ", l.Index), 10+int(l.Index%7*20))
	}
	for two := range slices.Chunk(logs, 2) {
		err = errors.Join(err, s.Log.StoreLogs(two))
	}
	return err
}

func castVote(s *raftstore.Stores, term uint64) error {
	return errors.Join(s.Vote.SetUint64([]byte("CurrentTerm"), term),
		s.Vote.SetUint64([]byte("LastVoteTerm"), term), s.Vote.Set([]byte("LastVoteCand"), fmt.Append(nil, "node ", term)))
}

// usedStores returns open stores after snapshots, a rewrite, a conflict and several full segments.
// The log has entries 16 to 80. Without checksums, all of them are applied.
func usedStores(t *testing.T, cfg raftstore.Config, checksums bool) *raftstore.Stores {
	t.Helper()
	s, err := raftstore.Open(cfg)
	must(t, err)
	t.Cleanup(func() { s.Close() })
	must(t, castVote(s, 3), appendTwos(s, 1, 30))
	take(t, s.Manifests, 10, true)
	must(t, s.Log.DeleteRange(1, 8), s.Rewrite())
	if checksums {
		must(t, s.EnableChecksums(), s.EnableChecksums())
	}
	must(t, appendTwos(s, 31, 60), s.Log.DeleteRange(55, 60), appendTwos(s, 55, 80))
	take(t, s.Manifests, 20, true)
	take(t, s.Manifests, 200, false)
	must(t, s.Log.DeleteRange(9, 15), castVote(s, 4))
	s.SetApplied(40)
	if !checksums {
		s.SetApplied(80)
	}
	return s
}

// contents returns everything that raft may learn from the stores.
func contents(s *raftstore.Stores) (string, error) {
	st, err := s.State()
	voteTerm, _ := s.Vote.GetUint64([]byte("LastVoteTerm"))
	candidate, _ := s.Vote.Get([]byte("LastVoteCand"))
	text := fmt.Sprintln(st.LastLog, st.Term, st.SnapshotIndex, voteTerm, string(candidate))
	// The log's start has no checksum in raft-wal. It may move among the entries that the manifest covers.
	for i := min(st.FirstLog, st.SnapshotIndex+1); i <= st.LastLog && err == nil; i++ {
		var l raft.Log
		err = s.Log.GetLog(i, &l)
		if i > st.SnapshotIndex {
			text += fmt.Sprintln(l.Index, l.Term, l.Type, string(l.Data))
		}
	}
	return text, err
}

// tree returns the files below a directory. The names of directories end with a slash.
func tree(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			files[name+"/"] = ""
			return err
		}
		b, err := os.ReadFile(filepath.Join(dir, name))
		files[name] = string(b)
		return err
	}))
	delete(files, "./")
	return files
}

// eachDamage calls try with a function that damages a directory, for all files and kinds of damage.
func eachDamage(t *testing.T, files map[string]string, trials int, try func(harm func(dir string) string)) {
	if testing.Short() {
		trials = 1
	}
	r := rand.New(rand.NewPCG(1, 1))
	for _, name := range slices.Sorted(maps.Keys(files)) {
		try(func(dir string) string {
			must(t, os.RemoveAll(filepath.Join(dir, name)))
			return name + " removed"
		})
		for _, kind := range []corrupt.Kind{corrupt.Flip, corrupt.Zero, corrupt.Cut} {
			for range min(trials, len(strings.TrimRight(files[name], "\x00"))) {
				try(func(dir string) string {
					what, err := corrupt.File(vfs.Default, filepath.Join(dir, name), kind, r)
					must(t, err)
					return name + ": " + what
				})
			}
		}
	}
}

func isRejoin(err error) bool {
	var d *damage.Error
	return errors.As(err, &d) && d.Remedy == damage.Rejoin && d.Path != "" && errors.Is(err, raftstore.ErrDamaged)
}

// TestInspectDamage: after any damage to any file, Inspect reports it, or the stores are unchanged.
func TestInspectDamage(t *testing.T) {
	for _, backend := range bothBackends {
		for _, checksums := range []bool{false, true} {
			if testing.Short() && checksums != (backend == raftstore.WAL) { // each backend and each format once
				continue
			}
			t.Run(fmt.Sprint(backend, " checksums ", checksums), func(t *testing.T) {
				t.Parallel()
				source, cfg := t.TempDir(), smallConfig(filepath.Join(t.TempDir(), "raft"), backend)
				s := usedStores(t, smallConfig(source, backend), checksums)
				want, err := contents(s)
				must(t, err, s.Close())
				try := func(harm func(string) string) (found bool) {
					must(t, os.RemoveAll(cfg.Dir), os.CopyFS(cfg.Dir, os.DirFS(source)))
					what := harm(cfg.Dir)
					before := tree(t, cfg.Dir)
					in, err := raftstore.Inspect(cfg)
					if !maps.Equal(before, tree(t, cfg.Dir)) {
						t.Errorf("%s: Inspect changed the directory", what)
					}
					if isRejoin(err) {
						return true
					}
					must(t, err)
					for _, d := range in.Droppable {
						must(t, os.Remove(d.Path))
					}
					s, err := raftstore.Open(cfg)
					if err != nil {
						t.Fatalf("%s: %v", what, err)
					}
					got, err := contents(s)
					st, _ := s.State()
					if err != nil || got != want || st != in.State {
						t.Errorf("%s: %v; inspected %+v, opened %+v\n%.300s", what, err, in.State, st, cmp.Diff(want, got))
					}
					must(t, castVote(s, 5), appendTwos(s, 81, 82), s.Check(t.Context()), s.Close())
					return len(in.Droppable) > 0
				}
				if try(func(string) string { return "no damage" }) {
					t.Fatal("an intact directory counts as damaged")
				}
				eachDamage(t, tree(t, source), *trials, func(harm func(string) string) { try(harm) })
			})
		}
	}
}

// TestCheckDamage: Check finds whatever would make the next start fail, and nothing panics.
func TestCheckDamage(t *testing.T) {
	for _, backend := range bothBackends {
		t.Run(string(backend), func(t *testing.T) {
			t.Parallel()
			source := t.TempDir()
			must(t, usedStores(t, smallConfig(source, backend), true).Close())
			eachDamage(t, tree(t, source), *trials/4, func(harm func(string) string) {
				cfg := smallConfig(t.TempDir(), backend)
				defer os.RemoveAll(cfg.Dir)
				must(t, os.CopyFS(cfg.Dir, os.DirFS(source)))
				s, err := raftstore.Open(cfg)
				must(t, err)
				what := harm(cfg.Dir)
				found := s.Check(t.Context())
				if found != nil && !errors.As(found, new(*damage.Error)) {
					t.Errorf("%s: %v", what, found)
				}
				must(t, s.Close())
				if found != nil {
					return
				}
				if in, err := raftstore.Inspect(cfg); err != nil || len(in.Droppable) > 0 {
					t.Errorf("%s: only Inspect finds it: %v", what, err)
				}
			})
		})
	}
}

// TestCheckWhileBusy: appends, truncations, snapshots, votes and rewrites cause no false alarm.
func TestCheckWhileBusy(t *testing.T) {
	for _, backend := range bothBackends {
		t.Run(string(backend), func(t *testing.T) {
			t.Parallel()
			cfg := smallConfig(t.TempDir(), backend)
			s := usedStores(t, cfg, true)
			stop, checked := make(chan struct{}), make(chan error, 1)
			go func() {
				for {
					err := s.Check(t.Context())
					select {
					case <-stop:
					default:
						if err == nil {
							continue
						}
					}
					checked <- err
					return
				}
			}()
			// More than Check reads of boltdb at a time.
			must(t, s.Log.StoreLogs([]*raft.Log{{Index: 81, Term: 3, Data: make([]byte, 1<<20)}, {Index: 82, Term: 3, Data: make([]byte, 1<<20)}}))
			end := uint64(400)
			if testing.Short() {
				end = 200
			}
			for last := uint64(82); last < end; last += 20 {
				must(t, appendTwos(s, last+1, last+30), s.Log.DeleteRange(last+21, last+30), castVote(s, last))
				take(t, s.Manifests, last-40, true)
				first, err := s.Log.FirstIndex()
				must(t, err, s.Log.DeleteRange(first, last-45))
				s.SetApplied(last)
				if last%3 == 0 {
					must(t, s.Rewrite())
				}
			}
			close(stop)
			must(t, <-checked, s.Close())
			_, err := raftstore.Inspect(cfg)
			must(t, err)
		})
	}
}

func TestInspectUnused(t *testing.T) {
	t.Parallel() // waits for a lock
	cfg := smallConfig(filepath.Join(t.TempDir(), "raft"), raftstore.WAL)
	want := func(state raftstore.State) {
		t.Helper()
		if in, err := raftstore.Inspect(cfg); err != nil || in.State != state {
			t.Fatalf("%+v, %v", in, err)
		}
	}
	want(raftstore.State{})
	must(t, os.Mkdir(cfg.Dir, 0o700), os.WriteFile(filepath.Join(cfg.Dir, "incarnation"), []byte("1\n"), 0o600))
	want(raftstore.State{})
	s, err := raftstore.Open(cfg)
	must(t, err, s.Log.StoreLogs(entries(1, 1, 1))) // Bootstrap crashes before it writes the term
	if _, err := raftstore.Inspect(cfg); !errors.Is(err, raftstore.ErrLocked) {
		t.Errorf("while open: %v", err)
	}
	must(t, s.Close())
	want(raftstore.State{FirstLog: 1, LastLog: 1})
	cfg.Backend = raftstore.BoltDB
	if _, err := raftstore.Inspect(cfg); !errors.Is(err, raftstore.ErrBackend) || errors.Is(err, raftstore.ErrDamaged) {
		t.Errorf("with the other backend: %v", err)
	}
}

// TestOpenRefuses: Open doesn't replace a missing small file, and deletes nothing.
func TestOpenRefuses(t *testing.T) {
	for _, name := range []string{"raft.db", "backend", "sum.key", "wal.name", "wal2", "wal2/wal-meta.db"} {
		cfg := smallConfig(t.TempDir(), "")
		must(t, usedStores(t, cfg, false).Close(), os.RemoveAll(filepath.Join(cfg.Dir, name)))
		before := tree(t, cfg.Dir)
		if _, err := raftstore.Open(cfg); !isRejoin(err) || !maps.Equal(before, tree(t, cfg.Dir)) {
			t.Errorf("without %s: %v", name, err)
		}
	}
}

// TestForgetVote: a replaced vote only counts once the node has a new incarnation.
func TestForgetVote(t *testing.T) {
	for _, backend := range bothBackends {
		cfg := smallConfig(t.TempDir(), backend)
		incarnation := filepath.Join(cfg.Dir, "incarnation")
		must(t, usedStores(t, cfg, true).Close(), os.Truncate(filepath.Join(cfg.Dir, "raft.db"), 100), os.WriteFile(incarnation, []byte("1"), 0o600))
		forget := cfg
		forget.ForgetVote = true
		in, err := raftstore.Inspect(forget)
		if backend == raftstore.BoltDB {
			if !isRejoin(err) {
				t.Errorf("the log is lost with the vote: %v", err)
			}
			continue
		}
		must(t, err)
		s, err := raftstore.Open(forget)
		must(t, err)
		if st, err := s.State(); err != nil || st != in.State || st.Term != 3 || st.LastLog != 80 {
			t.Errorf("opened %+v, %v; inspected %+v", st, err, in.State)
		}
		must(t, s.Close())
		if _, err := raftstore.Inspect(cfg); !isRejoin(err) {
			t.Errorf("with the old incarnation: %v", err)
		}
		must(t, os.WriteFile(incarnation, []byte("2"), 0o600))
		_, err = raftstore.Inspect(cfg)
		must(t, err)
	}
}

// TestDamageIsFatal: a rewrite or a vote that meets damage reports it to Config.Fatal.
func TestDamageIsFatal(t *testing.T) {
	for pattern, use := range map[string]func(*raftstore.Stores) error{
		"wal2/*.wal": (*raftstore.Stores).Rewrite,
		"raft.db":    func(s *raftstore.Stores) error { return castVote(s, 9) },
		"wal2/*.db":  func(s *raftstore.Stores) error { return s.Log.DeleteRange(16, 17) },
	} {
		var fatal error
		cfg := smallConfig(t.TempDir(), raftstore.WAL)
		cfg.Fatal = func(err error) { fatal = err }
		s := usedStores(t, cfg, true)
		names, err := filepath.Glob(filepath.Join(cfg.Dir, pattern))
		must(t, err, os.Truncate(names[0], 0))
		if err := use(s); err == nil || !isRejoin(fatal) {
			t.Errorf("%s: %v; fatal: %v", pattern, err, fatal)
		}
	}
}

// TestMark: the mark is never lowered by a node whose ledger is behind, keeps the format of older
// builds until checksums are enabled, and only a recovery makes it forget lost entries.
func TestMark(t *testing.T) {
	cfg := smallConfig(t.TempDir(), raftstore.WAL)
	want := uint64(0)
	for _, indexes := range [][]uint64{{3, 7}, {5, 6}, {}, {8, 2}} {
		s, err := raftstore.Open(cfg)
		must(t, err)
		for _, index := range indexes {
			s.SetApplied(index)
			want = max(want, index)
		}
		must(t, s.Close())
		if got := tree(t, cfg.Dir)["applied"]; s.Applied() != want || got != "\x00\x00\x00\x00\x00\x00\x00"+string(rune(want)) {
			t.Errorf("after %v the mark is %q, want %d", indexes, got, want)
		}
	}
	if _, err := raftstore.Inspect(cfg); !isRejoin(err) {
		t.Errorf("the log ends before the mark: %v", err)
	}
	s, err := raftstore.Open(cfg)
	must(t, err)
	must(t, s.ResetMark(), s.Close())
	_, err = raftstore.Inspect(cfg)
	must(t, err)
}
