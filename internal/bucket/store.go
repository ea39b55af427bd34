package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// Store is a Bucket that can also delete. Only backups use it: a node never deletes an object.
type Store interface {
	Bucket
	// Create is as for S3. In a directory, the caller must keep other writers out.
	Create(ctx context.Context, name string, r io.Reader, size int64) error
	// Read reads a whole object, however long that takes.
	Read(ctx context.Context, name string) (io.ReadCloser, error)
	// Folders returns the names of the folders at the top. Some may be empty.
	Folders(ctx context.Context) ([]string, error)
	// Destroy deletes an object, or all objects below a name that ends with a slash, with their old versions. It takes
	// them in order, and stops at the first that it can't delete. It succeeds if there are none.
	Destroy(ctx context.Context, name string) error
	Terms
}

// OpenStore is like Open.
func OpenStore(location string) (Store, error) {
	b, err := Open(location)
	if err != nil {
		return nil, err
	}
	return b.(Store), nil
}

var _, _ Store = (*S3)(nil), (*directory)(nil)

// Read implements Store. The caller must notice if the object is replaced meanwhile.
func (s *S3) Read(ctx context.Context, name string) (io.ReadCloser, error) {
	body, err := s.Get(ctx, name, 0, -1)
	if err != nil {
		return nil, err
	}
	return &resuming{ctx: ctx, s: s, object: Object{Name: name}, body: body}, nil
}

// Folders implements Store.
func (s *S3) Folders(ctx context.Context) (names []string, _ error) {
	err := s.send(ctx, func() error {
		names = nil
		for info, err := range s.list(ctx, minio.ListObjectsOptions{Prefix: s.prefix}) {
			if err != nil {
				return err
			}
			if name, isFolder := strings.CutSuffix(strings.TrimPrefix(info.Key, s.prefix), "/"); isFolder {
				names = append(names, name)
			}
		}
		return nil
	})
	return names, s.explain(listing, "", err)
}

// Destroy implements Store.
func (s *S3) Destroy(ctx context.Context, name string) error {
	if err := checkName(strings.TrimSuffix(name, "/")); err != nil {
		return err
	}
	var deleted version
	for {
		page, err := s.firstVersions(ctx, name)
		if err != nil || len(page) == 0 {
			return err
		}
		if page[0] == deleted {
			return s.explain(deleting, deleted.name, errors.New("the server has accepted the deletion, but still lists the object: check the server"))
		}
		for _, v := range page {
			if err := s.remove(ctx, deleting, v.name, v.id); err != nil {
				return err
			}
		}
		deleted = page[0]
	}
}

// version is a version of an object, or a delete marker. id may be empty in a store without versions.
type version struct{ name, id string }

// firstVersions returns a page of what Destroy has yet to delete.
func (s *S3) firstVersions(ctx context.Context, name string) (page []version, err error) {
	for _, header := range versionHeaders {
		options := minio.ListObjectsOptions{WithVersions: true}
		if header != "" {
			options.Set(header, "enabled")
		}
		page, err = s.firstPage(ctx, name, options)
		if err == nil || s.requestFailed(ctx, err) {
			break
		}
	}
	unsupported := minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented
	if err != nil && !unsupported {
		return nil, s.explain(listingVersions, name, err)
	}
	if len(page) > 0 {
		return page, nil
	}
	page, err = s.firstPage(ctx, name, minio.ListObjectsOptions{})
	if err == nil && len(page) > 0 && !s.unversioned(ctx, page[0].name) {
		err = errUnclear // a plain deletion would only hide the object
	}
	return page, s.explain(listing, name, err)
}

func (s *S3) firstPage(ctx context.Context, name string, options minio.ListObjectsOptions) (page []version, _ error) {
	options.Prefix = s.prefix + name
	options.Recursive = true
	isFolder := strings.HasSuffix(name, "/")
	err := s.persist(ctx, func() error {
		page = nil
		for info, err := range s.list(ctx, options) {
			if err != nil || len(page) == PageSize {
				return err
			}
			found := strings.TrimPrefix(info.Key, s.prefix)
			isInside := isFolder && strings.HasPrefix(found, name)
			if checkName(found) == nil && (isInside || found == name) {
				page = append(page, version{found, info.VersionID})
			}
		}
		return nil
	})
	return page, err
}

func (d *directory) Create(ctx context.Context, name string, r io.Reader, size int64) error {
	_, err := d.Stat(ctx, name)
	if err == nil {
		return &fs.PathError{Op: "create", Path: d.path(name), Err: fs.ErrExist}
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return d.Put(ctx, name, r, size, time.Time{})
}

func (d *directory) Read(ctx context.Context, name string) (io.ReadCloser, error) {
	return d.Get(ctx, name, 0, -1)
}

func (d *directory) Folders(ctx context.Context) (names []string, _ error) {
	entries, err := os.ReadDir(d.root)
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, d.explain(ctx, err)
}

func (d *directory) Destroy(ctx context.Context, name string) error {
	if err := errors.Join(checkName(strings.TrimSuffix(name, "/")), d.present(ctx)); err != nil {
		return err
	}
	root := d.path(name)
	if _, err := os.Lstat(root); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		return errors.Join(os.Remove(path), ctx.Err())
	})
	if err == nil {
		err = os.RemoveAll(root)
	}
	if err != nil {
		return fmt.Errorf("delete %s: %w", root, d.explain(ctx, err))
	}
	return atomicfile.SyncDir(filepath.Dir(root))
}
