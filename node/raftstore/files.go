package raftstore

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// Files is the file system that Manifests uses. Names are paths. Methods are called one at a time.
type Files interface {
	atomicfile.FS
	// ReadDir returns the names in a directory, sorted.
	ReadDir(dir string) ([]string, error)
}

// Model replaces the files in Config.Dir in a simulation of crashes. Only the mark stays in the
// directory. As with the real backends, a write that has returned survives a crash.
type Model struct {
	Log    raft.LogStore
	Stable raft.StableStore
	Files  Files
	// Dead is called after a write has failed and Config.Fatal has returned. It stands in for the end
	// of the process, since raft would panic if it continued. Dead returns once the node is
	// disconnected. The write then counts as done, unless it is an append to the log.
	Dead func()
	// NoLatch makes the guard return a failure and forget it, without calling Config.Fatal or Dead.
	// Simulations use it to show why the latch is needed. Overlap still remembers its own failures.
	NoLatch bool
}

// osFiles implements Files with the operating system's file system.
type osFiles struct{ atomicfile.OS }

func (osFiles) ReadDir(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

func (osFiles) SyncDir(dir string) error                 { return syncDir(dir) }
func (osFiles) WriteFile(name string, data []byte) error { return writeSynced(name, data) }

func writeSynced(path string, b []byte) error {
	if err := atomicfile.WriteFile(path, b); err != nil {
		return fmt.Errorf("raftstore: %w", err)
	}
	return nil
}

func syncDir(dir string) error {
	if err := atomicfile.SyncDir(dir); err != nil {
		return fmt.Errorf("raftstore: %w", err)
	}
	return nil
}

// openModel opens stores over a model.
func openModel(cfg Config) (*Stores, error) {
	guard, err := NewGuard(cfg.WriteTimeout, cfg.Fatal)
	if err != nil {
		return nil, err
	}
	guard.dead = cfg.Model.Dead
	guard.noLatch = cfg.Model.NoLatch
	s := new(Stores)
	if err := s.assemble(cfg, guard, cfg.Model.Log, cfg.Model.Stable, Key{}); err != nil {
		return nil, err
	}
	if s.Manifests, err = openManifests(filepath.Join(cfg.Dir, manifestsDir), cfg.Model.Files); err != nil {
		return nil, err
	}
	if cfg.Dir == "" {
		return s, nil
	}
	if err := s.mark.open(cfg.Dir, 0); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("raftstore: %w", err)
	}
	s.closers = append(s.closers, &s.mark)
	return s, nil
}

// assemble wraps the backends, or their models, in the guard, the cache and Vote.
func (s *Stores) assemble(cfg Config, guard *Guard, logs raft.LogStore, terms raft.StableStore, key Key) (err error) {
	if cfg.Wrap != nil {
		logs, terms = cfg.Wrap(logs, terms)
	}
	s.log = NewLog(logs, guard, key)
	s.log.dir = cfg.Dir
	if s.Log, err = raft.NewLogCache(cmp.Or(cfg.CachedEntries, cacheSize), s.log); err != nil {
		return fmt.Errorf("raftstore: %w", err)
	}
	s.Vote, err = OpenVote(&stable{StableStore: terms, guard: guard})
	return err
}
