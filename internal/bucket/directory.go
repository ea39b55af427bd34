package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/outfile"
)

// workDir holds files until they are complete. The first Put creates it, so it also tells a
// bucket from the empty mount point that an unmounted share leaves behind.
const workDir = ".exonode"

// directory is a bucket whose objects are files. It has neither versions nor locks.
type directory struct {
	root string
	used atomic.Bool // workDir has been seen
}

func (d *directory) String() string { return d.root }

func (d *directory) path(name string) string { return filepath.Join(d.root, filepath.FromSlash(name)) }

// present returns an error if the directory has vanished. The error never wraps fs.ErrNotExist.
func (d *directory) present(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	used := d.used.Load()
	_, err := os.Stat(d.path(workDir))
	if err == nil {
		d.used.Store(true)
		return nil
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("use the directory %s: %w", d.root, err)
	}
	if _, err := os.Stat(d.root); err != nil {
		return fmt.Errorf("the directory %s doesn't exist: create it, or mount its share", d.root)
	}
	if used {
		return fmt.Errorf("the directory %s has lost its folder %s: check that its share is mounted; if the directory was emptied, create that folder again", d.root, workDir)
	}
	return nil
}

// explain adds a remedy to an error of the file system.
func (d *directory) explain(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if gone := d.present(ctx); gone != nil {
			return gone
		}
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%w; the directory %s is full: free some space, or raise its quota", err, d.root)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w; let this user read and write %s", err, d.root)
	}
	return err
}

func (d *directory) Put(ctx context.Context, name string, r io.Reader, size int64, lockUntil time.Time) error {
	if err := errors.Join(checkName(name), d.present(ctx)); err != nil {
		return err
	}
	if !lockUntil.IsZero() {
		return fmt.Errorf("the directory %s can't lock files: use an S3 bucket with Object Lock, or ask for no lock", d.root)
	}
	return d.explain(ctx, d.put(name, &source{ctx: ctx, r: r, size: size}))
}

func (d *directory) put(name string, r io.Reader) error {
	if err := d.mkdir(workDir); err != nil {
		return err
	}
	d.used.Store(true)
	temp, err := outfile.NewTempDir(d.path(workDir), "upload") // also removes what killed processes left
	if err != nil {
		return err
	}
	defer temp.Remove()
	err = d.putThrough(temp.Path, name, r)
	if err == nil {
		return nil
	}
	if _, statErr := os.Stat(temp.Path); errors.Is(statErr, fs.ErrNotExist) && d.present(context.Background()) == nil {
		return fmt.Errorf("write %s: %w", d.path(name), ErrAborted)
	}
	return err
}

// putThrough writes an object below a temporary folder, and then moves it into place. The file has the object's name
// there too, which tells Uploads whose it is.
func (d *directory) putThrough(temp, name string, r io.Reader) error {
	file := filepath.Join(temp, filepath.FromSlash(name))
	root, err := os.OpenRoot(temp) // so that an aborted upload's folder isn't created again
	if err != nil {
		return err
	}
	err = root.MkdirAll(path.Dir(name), 0o700)
	if err := errors.Join(err, root.Close()); err != nil {
		return err
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o660)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, r)
	if err == nil {
		err = makeNewer(f, d.path(name))
	}
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := d.mkdir(path.Dir(name)); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), d.path(name)); err != nil {
		return err
	}
	return atomicfile.SyncDir(d.path(path.Dir(name))) // the commit point
}

// makeNewer gives a file a later time than the one that it replaces, so that its tag differs. The
// clocks of file systems are coarse.
func makeNewer(f *os.File, replaced string) error {
	old, err := os.Stat(replaced)
	if err != nil {
		return nil
	}
	now, err := f.Stat()
	if err != nil || now.ModTime().After(old.ModTime()) {
		return err
	}
	return os.Chtimes(f.Name(), time.Time{}, old.ModTime().Add(time.Second))
}

// mkdir durably creates a folder and its parents, but never the root.
func (d *directory) mkdir(name string) error {
	if name == "." {
		return nil
	}
	if err := d.mkdir(path.Dir(name)); err != nil {
		return err
	}
	if err := os.Mkdir(d.path(name), 0o770); errors.Is(err, fs.ErrExist) {
		return nil
	} else if err != nil {
		return err
	}
	return atomicfile.SyncDir(d.path(path.Dir(name)))
}

func (d *directory) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	if err := errors.Join(checkName(name), checkRange(offset, length), d.present(ctx)); err != nil {
		return nil, err
	}
	f, err := os.Open(d.path(name))
	if err != nil {
		return nil, d.explain(ctx, err)
	}
	if length < 0 {
		length = 1<<63 - 1 - offset
	}
	return readCloser{io.NewSectionReader(f, offset, length), f}, nil
}

func (d *directory) Stat(ctx context.Context, name string) (Object, error) {
	if err := errors.Join(checkName(name), d.present(ctx)); err != nil {
		return Object{}, err
	}
	info, err := os.Stat(d.path(name))
	if err != nil {
		return Object{}, d.explain(ctx, err)
	}
	if info.IsDir() {
		return Object{}, &fs.PathError{Op: "stat", Path: d.path(name), Err: fs.ErrNotExist}
	}
	return fileObject(name, info), nil
}

func fileObject(name string, info fs.FileInfo) Object {
	return Object{Name: name, Size: info.Size(), Tag: fmt.Sprintf("%d-%d", info.Size(), info.ModTime().UnixNano())}
}

func (d *directory) List(ctx context.Context, prefix, after string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		names, err := d.names(ctx, prefix, after)
		if err != nil {
			names = nil
		}
		// On a share, each Stat is a request, and the caller may need only the first names.
		for _, name := range names {
			var info fs.FileInfo
			if info, err = os.Stat(d.path(name)); err != nil {
				break
			}
			if !info.Mode().IsRegular() {
				continue
			}
			if !yield(fileObject(name, info), nil) {
				return
			}
		}
		if gone := d.present(ctx); gone != nil {
			yield(Object{}, gone)
		} else if err != nil {
			yield(Object{}, fmt.Errorf("list %s: %v", d.root, d.explain(ctx, err)))
		}
	}
}

// names returns the sorted names that List needs.
func (d *directory) names(ctx context.Context, prefix, after string) (names []string, err error) {
	if err := d.present(ctx); err != nil {
		return nil, err
	}
	err = fs.WalkDir(os.DirFS(d.root), ".", func(name string, e fs.DirEntry, err error) error {
		if failed, ok := errors.AsType[*fs.PathError](err); ok {
			failed.Path = filepath.Join(d.root, failed.Path)
		}
		if err != nil || name == "." {
			return err
		}
		valid := checkName(name) == nil
		matches := strings.HasPrefix(name, prefix)
		if e.IsDir() {
			mayHaveMatches := matches || strings.HasPrefix(prefix, name+"/")
			passed := name+"/" < after && !strings.HasPrefix(after, name+"/")
			if !valid || !mayHaveMatches || passed || name == "lost+found" {
				return fs.SkipDir
			}
		} else if valid && matches && name > after {
			names = append(names, name)
		}
		return ctx.Err()
	})
	slices.Sort(names)
	return names, err
}

func (d *directory) OldVersions(ctx context.Context, name string) (int, error) {
	return 0, errors.Join(checkName(name), d.present(ctx))
}

func (d *directory) DropOldVersions(ctx context.Context, name string) error {
	return errors.Join(checkName(name), d.present(ctx))
}
