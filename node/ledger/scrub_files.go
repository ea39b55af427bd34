package ledger

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/timing/wait"
)

// files checks that the database's files exist and would open, and the checksums of all blocks in its tables.
func (c *scrub) files() error {
	s := c.store
	if err := s.reading(s.checkFileNames); err != nil {
		return err
	}
	if err := c.manifest(); err != nil {
		return err
	}
	tables, err := s.liveTables()
	if err != nil {
		return err
	}
	var read, total float64
	for _, t := range tables {
		total += float64(t.Size)
	}
	opts := Options{}.pebble(true, nil, nil)
	opts.EnsureDefaults()
	for _, t := range tables {
		var stopped error
		path := s.fs.PathJoin(s.path(dbDir), t.BackingSSTNum.String()+".sst")
		err := c.table(path, opts.MakeReaderOptions(), func(n int) error {
			read += float64(n)
			stopped = c.advance(uint64(read/total*float64(c.size)), n)
			return stopped
		})
		switch {
		case stopped != nil:
			return stopped
		case err == nil:
			continue
		case isHarmless(err):
			return err
		}
		// A compaction may have removed the table.
		live, listErr := s.liveTables()
		if listErr != nil {
			return listErr
		}
		if slices.ContainsFunc(live, func(l pebble.SSTableInfo) bool { return l.BackingSSTNum == t.BackingSSTNum }) {
			return s.fail(&damage.Error{Path: path, Remedy: damage.Rebuild, Err: corrupt("database", err, "a table cannot be read")})
		}
	}
	return nil
}

// lookAgain is the pause before a file that Pebble may be writing is read again.
const lookAgain = 200 * time.Millisecond

// manifest checks the files that Pebble only reads when it opens the database. It may be changing them, so
// only damage that three looks agree on counts.
func (c *scrub) manifest() error {
	s := c.store
	var previous string
	for same := 1; ; same++ {
		var found *damage.Error
		err := s.reading(func() error {
			found, _ = errors.AsType[*damage.Error](checkOpenFiles(s.fs, s.path(dbDir))) // other errors come from replaced files
			return nil
		})
		if err != nil || found == nil {
			return err
		}
		if found.Error() != previous {
			same = 1
			previous = found.Error()
		}
		if same == 3 {
			return s.fail(found)
		}
		if !wait.For(c.ctx, lookAgain) {
			return c.ctx.Err()
		}
	}
}

// checkOpenFiles is checkFiles for an open database. Pebble began its MANIFEST after the last crash, so
// all its records must be readable.
func checkOpenFiles(fs vfs.FS, dir string) error {
	if _, err := checkFiles(fs, dir); err != nil {
		return err
	}
	desc, err := pebble.Peek(dir, fs)
	if err != nil {
		return err
	}
	m, err := readManifest(fs, desc.ManifestFilename)
	if err == nil && m.torn {
		return damaged(m.path, corrupt("database", nil, "a record of its manifest cannot be read"))
	}
	return err
}

func (s *Store) liveTables() (tables []pebble.SSTableInfo, err error) {
	err = s.reading(func() error {
		levels, err := s.db.SSTables()
		tables = slices.Concat(levels...)
		return err
	})
	return tables, err
}

// table checks the blocks of a table, without Pebble's caches. It calls read after each read.
func (c *scrub) table(path string, opts sstable.ReaderOptions, read func(bytes int) error) error {
	file, err := c.store.fs.Open(path)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(pacedFile{file, read})
	if err != nil {
		return errors.Join(err, file.Close())
	}
	r, err := sstable.NewReader(c.ctx, readable, opts)
	if err != nil {
		return errors.Join(err, readable.Close())
	}
	return errors.Join(r.ValidateBlockChecksums(), r.Close())
}

// pacedFile reports its reads.
type pacedFile struct {
	vfs.File
	read func(bytes int) error
}

// ReadAt implements vfs.File.
func (f pacedFile) ReadAt(b []byte, at int64) (int, error) {
	n, err := f.File.ReadAt(b, at)
	if err == nil {
		err = f.read(n)
	}
	return n, err
}

// checkFileNames checks that the database has the files, other than tables, that it needs to open.
func (s *Store) checkFileNames() error {
	dir := s.path(dbDir)
	var missing string
	// A listing can miss both the old and the new name of a file that Pebble is replacing.
	for range 3 {
		names, err := s.fs.List(dir)
		if err != nil {
			return fmt.Errorf("list the database's files: %w", err)
		}
		missing = missingFile(names)
		if missing == "" {
			return nil
		}
	}
	return &damage.Error{Path: dir, Remedy: damage.Rebuild, Err: corrupt("database", nil, "file %s is missing", missing)}
}

// missingFile returns the name or pattern of a file that the database's directory lacks, or "".
func missingFile(names []string) string {
	const marker = "marker.manifest."
	for _, pattern := range [...]string{marker + "*", "marker.format-version.*", "OPTIONS-*", "*.log"} {
		prefix, suffix, _ := strings.Cut(pattern, "*")
		if !slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(n, prefix) && strings.HasSuffix(n, suffix) }) {
			return pattern
		}
	}
	newest := slices.Max(slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !strings.HasPrefix(n, marker) }))
	if _, manifest, _ := strings.Cut(newest[len(marker):], "."); !slices.Contains(names, manifest) {
		return manifest
	}
	return ""
}
