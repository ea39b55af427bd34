package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"

	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/internal/files/smallfile"
)

// maxSmallFile is far above the size of any small file.
const maxSmallFile = 256 << 20

// A *damage.Error of checksums wraps one of these errors, unless the disk reported an I/O error.
var (
	errMissing = errors.New("it is missing")
	errChanged = errors.New("it does not match its checksum")
)

// checksums lists a directory's small files, and is their file system. It shows that such a file has
// changed or is missing, whatever the file's own format. Until it is in force, it only
// passes calls on. From then on, it checks each read and records each change. Safe for concurrent use.
//
// A crash never looks like damage, because of the order of writes:
//
//   - A new file is listed after it was written. Adopt lists it if a crash came in between.
//   - A file's next checksum is listed beside the current one before the file is replaced.
//   - A file is unlisted before it is removed.
type checksums struct {
	atomicfile.OS
	dir   string
	rules []sumRule

	mu sync.Mutex // guards listed, and serialises changes of the files
	// listed is the content of sumsFile, by slash-separated name. It is nil until the checksum list is in force.
	listed map[string]sumEntry
}

// sumRule says that the files with a name belong in the checksum list, and how damage to them is repaired.
type sumRule struct {
	// Pattern is relative to the directory, in the syntax of path.Match.
	Pattern string
	Remedy  damage.Remedy
}

// newChecksums returns a checksum list that isn't in force. It doesn't touch the disk.
func newChecksums(dir string, rules []sumRule) *checksums { return &checksums{dir: dir, rules: rules} }

// Load reads the checksum list's file, and puts it in force. If the file is missing or damaged, the error is a
// *damage.Error.
func (c *checksums) Load() (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listed, err = c.readListed()
	return err
}

// Lists reports whether the checksum list has a name.
func (c *checksums) Lists(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.listed[name]
	return ok
}

// Expects reports whether a content matches the checksum that is listed for a name.
func (c *checksums) Expects(name string, content []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.listed[name]
	sum := sumOf(content)
	return sum == e.current || sum == e.other
}

func (c *checksums) readListed() (map[string]sumEntry, error) {
	b, err := c.read(sumsFile, damage.Rejoin)
	if err != nil {
		return nil, err
	}
	listed, ok := decodeSums(b)
	if !ok {
		return nil, &damage.Error{Path: c.path(sumsFile), Remedy: damage.Rejoin, Err: errChanged}
	}
	return listed, nil
}

// InForce reports whether the checksum list checks and records files.
func (c *checksums) InForce() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.listed != nil
}

// Check reads the checksum list and all listed files from the disk, and returns those that are damaged. It
// changes nothing. Errors that say nothing about a file's content, such as missing permissions, end it.
func (c *checksums) Check() (found []*damage.Error, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.listed == nil {
		return nil, nil
	}
	_, err = c.readListed()
	errs := []error{err}
	for _, name := range slices.Sorted(maps.Keys(c.listed)) {
		_, err := c.readChecked(name)
		errs = append(errs, err)
	}
	for _, err := range errs {
		if d, ok := errors.AsType[*damage.Error](err); ok {
			found = append(found, d)
		} else if err != nil {
			return nil, err
		}
	}
	return found, nil
}

// Adopt puts the checksum list in force, and lists all unlisted files with their current content,
// except the named ones.
func (c *checksums) Adopt(except ...string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := make(map[string]sumEntry)
	maps.Copy(next, c.listed)
	for _, r := range c.rules {
		names, _ := fs.Glob(os.DirFS(c.dir), r.Pattern) // the patterns are constants
		for _, name := range names {
			if _, ok := next[name]; ok || slices.Contains(except, name) {
				continue
			}
			b, err := c.read(name, r.Remedy)
			if err != nil {
				return err
			}
			next[name] = sumEntry{sumOf(b), sumOf(b)}
		}
	}
	if c.listed != nil && len(next) == len(c.listed) {
		return nil
	}
	return c.store(next)
}

// Drop removes a damaged file, and then unlists it. After a crash in between, Check reports it as missing.
func (c *checksums) Drop(path string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, err := atomicfile.Remove(c.OS, path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return c.unlist(path)
}

// Change calls write, which replaces a file without using this file system, and then lists the new content.
func (c *checksums) Change(path string, write func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.unlist(path); err != nil {
		return err
	}
	if err := write(); err != nil {
		return err
	}
	name, covered := c.covers(path)
	if !covered {
		return nil
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return c.list(name, sumEntry{sumOf(b), sumOf(b)})
}

// ReadFile implements durable.FS. If a listed file is damaged or missing, the error is a *damage.Error.
func (c *checksums) ReadFile(path string) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	name, _ := c.covers(path)
	if _, ok := c.listed[name]; !ok {
		return os.ReadFile(path)
	}
	return c.readChecked(name)
}

// Rename implements durable.FS. If the checksum list can't be written before a listed file is replaced, the
// error wraps durable.ErrUnwritten.
func (c *checksums) Rename(from, to string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	name, covered := c.covers(to)
	if !covered {
		return os.Rename(from, to)
	}
	b, err := os.ReadFile(from)
	if err != nil {
		return fmt.Errorf("%s %w: %w", to, atomicfile.ErrUnwritten, err)
	}
	next := sumOf(b)
	old, known := c.listed[name]
	if known {
		if err := c.list(name, sumEntry{next, old.current}); err != nil {
			return err
		}
	}
	if err := os.Rename(from, to); err != nil {
		if known {
			c.listed[name] = sumEntry{old.current, next}
		}
		return err
	}
	if known {
		return nil
	}
	if err := c.SyncDir(filepath.Dir(to)); err != nil {
		return err
	}
	if err := c.list(name, sumEntry{next, next}); err != nil {
		return fmt.Errorf("list %s: %v", name, err) //nolint:errorlint // the file has changed, so this must not wrap ErrUnwritten
	}
	return nil
}

// Remove implements durable.FS.
func (c *checksums) Remove(path string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.unlist(path); err != nil {
		return err
	}
	return os.Remove(path)
}

func (c *checksums) path(name string) string { return filepath.Join(c.dir, filepath.FromSlash(name)) }

// covers returns a file's name in the checksum list, and whether it must be listed. The caller holds mu.
func (c *checksums) covers(path string) (name string, ok bool) {
	name, err := filepath.Rel(c.dir, path)
	name = filepath.ToSlash(name)
	return name, err == nil && c.listed != nil && c.remedy(name) != ""
}

// remedy returns the remedy for a name, or "" if no rule has it.
func (c *checksums) remedy(name string) damage.Remedy {
	for _, r := range c.rules {
		if ok, _ := filepath.Match(r.Pattern, name); ok {
			return r.Remedy
		}
	}
	return ""
}

// read reads a file that must exist.
func (c *checksums) read(name string, remedy damage.Remedy) ([]byte, error) {
	b, err := smallfile.Read(c.path(name), maxSmallFile)
	_, large := errors.AsType[*smallfile.Error](err)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = errMissing
	case large:
		err = errChanged
	case !errors.Is(err, syscall.EIO):
		return b, err
	}
	return nil, &damage.Error{Path: c.path(name), Remedy: remedy, Err: err}
}

// readChecked reads a listed file. The caller holds mu.
func (c *checksums) readChecked(name string) ([]byte, error) {
	b, err := c.read(name, c.remedy(name))
	if err != nil {
		return nil, err
	}
	e := c.listed[name]
	switch sumOf(b) {
	case e.current:
	case e.other:
		c.listed[name] = sumEntry{e.other, e.current} // a crash came before the file was replaced
	default:
		return nil, &damage.Error{Path: c.path(name), Remedy: c.remedy(name), Err: errChanged}
	}
	return b, nil
}

// list sets a file's entry. The caller holds mu.
func (c *checksums) list(name string, e sumEntry) error {
	next := maps.Clone(c.listed)
	next[name] = e
	return c.store(next)
}

// unlist removes a file's entry, if it has one. The caller holds mu.
func (c *checksums) unlist(path string) error {
	name, _ := c.covers(path)
	if _, ok := c.listed[name]; !ok {
		return nil
	}
	next := maps.Clone(c.listed)
	delete(next, name)
	return c.store(next)
}

// store replaces the checksum list's file. The caller holds mu.
func (c *checksums) store(next map[string]sumEntry) error {
	if err := atomicfile.Replace(c.OS, c.path(sumsFile), encodeSums(next)); err != nil {
		return err
	}
	c.listed = next
	return nil
}

var _ atomicfile.FS = (*checksums)(nil)
