package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/durable"
	"github.com/exonode/exonode/internal/outfile"
)

// partSuffix ends the names of the files in a series' directory.
const partSuffix = ".backup"

func backupFile(path string) backup.File {
	return backup.File{Name: path, Open: func() (io.ReadCloser, error) { return os.Open(path) }}
}

// partsIn returns the files of a series. It skips hidden ones, which other programs leave in copies.
func partsIn(ctx context.Context, dir string) (parts []backup.File, err error) {
	if bucket.IsS3(dir) {
		parts, err = partsAt(ctx, dir)
		return parts, bucketError(err)
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), partSuffix) && !strings.HasPrefix(e.Name(), ".") {
			parts = append(parts, backupFile(filepath.Join(dir, e.Name())))
		}
	}
	return parts, err
}

// partPath returns the path or location of the part of a series that starts with an entry.
func partPath(series string, from uint64) (string, error) {
	name := fmt.Sprintf("%012d%s", from, partSuffix)
	if !bucket.IsS3(series) {
		return filepath.Join(series, name), nil
	}
	b, err := bucket.OpenS3(series)
	if err != nil {
		return "", err
	}
	return b.Locate(name), nil
}

// lockSeries creates a series' directory, and keeps other backups out of it. It removes the unfinished
// files of backups that were killed.
func lockSeries(dir string) (unlock func() error, err error) {
	if err = os.MkdirAll(dir, 0o700); err == nil {
		unlock, err = durable.Lock(filepath.Join(dir, "LOCK"))
	}
	if errors.Is(err, durable.ErrLocked) {
		return nil, cli.Failf(cli.CodeDataInUse, "wait until it has ended", "another backup is writing to %s", dir)
	} else if err != nil {
		return nil, cli.Failf(cli.CodeFile, "", "open --series: %w", err)
	}
	entries, _ := os.ReadDir(dir) // partsIn reports the error
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), outfile.UnfinishedPrefix) {
			_ = os.Remove(filepath.Join(dir, e.Name())) // the next backup tries again
		}
	}
	return unlock, nil
}

// openBackup opens the files, directories and s3:// locations that a user names. A backup is read several
// times, so a stream is copied to a temporary file, which done frees.
func openBackup(ctx context.Context, a *cli.App, args []string) (s *backup.Series, done func(), err error) {
	if err := checkLocations(args...); err != nil {
		return nil, nil, err
	}
	ctx = patiently(ctx, a)
	var files []backup.File
	var temporary []*outfile.ScratchFile
	free := func() {
		for _, f := range temporary {
			_ = f.Close()
		}
	}
	defer func() {
		if err != nil {
			free()
		}
	}()
	for _, arg := range args {
		info, err := os.Stat(arg)
		switch {
		case bucket.IsS3(arg):
			objects, err := objectsAt(ctx, arg)
			if err != nil {
				return nil, nil, err
			}
			files = append(files, objects...)
			continue
		case arg == "-" && cli.IsTerminal(a.Stdin):
			return nil, nil, cli.Usagef("the backup is -, but standard input is a terminal: redirect it")
		case arg == "-" || err == nil && !info.IsDir() && !info.Mode().IsRegular():
			var f *outfile.ScratchFile
			if f, err = outfile.Scratch(""); err != nil {
				break
			}
			temporary = append(temporary, f)
			files = append(files, backup.File{Name: cli.FileName(arg), Open: func() (io.ReadCloser, error) {
				return io.NopCloser(io.NewSectionReader(f, 0, math.MaxInt64)), nil
			}})
			if err := spool(ctx, a, f, arg); err != nil {
				return nil, nil, cli.Failf(cli.CodeFile, "the copy needs room in $TMPDIR; a regular file needs no copy", "copy %s: %w", cli.FileName(arg), err)
			}
		case err == nil && info.IsDir():
			var parts []backup.File
			if parts, err = partsIn(ctx, arg); err == nil && len(parts) == 0 {
				err = errors.New(arg + " contains no file whose name ends with " + partSuffix)
			}
			if err := backup.Sort(ctx, parts); err != nil {
				return nil, nil, err
			}
			files = append(files, parts...)
		default:
			files = append(files, backupFile(arg))
		}
		if err != nil {
			return nil, nil, cli.Failf(cli.CodeFile, "", "read the backup: %w", err)
		}
	}
	s, err = backup.Open(ctx, files)
	return s, free, err
}

// spool copies standard input or a pipe to a file.
func spool(ctx context.Context, a *cli.App, to io.Writer, name string) error {
	copied := make(chan error, 1)
	go func() { // a stream may block for ever
		from, err := io.NopCloser(a.Stdin), error(nil)
		if name != "-" {
			from, err = os.Open(name)
		}
		if err == nil {
			_, err = io.Copy(to, from)
			err = errors.Join(err, from.Close())
		}
		copied <- err
	}()
	select {
	case err := <-copied:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
