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
	"time"

	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/cmd/exonode/internal/backupstore"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/outfile"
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

func partName(from uint64) string { return fmt.Sprintf("%012d%s", from, partSuffix) }

// partPath returns the path or location of the part of a series that starts with an entry.
func partPath(series string, from uint64) (string, error) {
	name := partName(from)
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
	if err = outfile.MakeSecretDir(dir, "LOCK", backupstore.ResultsName, "*"+partSuffix, "*Z-*/", ".exonode/"); err == nil {
		unlock, err = atomicfile.Lock(filepath.Join(dir, "LOCK"))
	}
	if errors.Is(err, atomicfile.ErrLocked) {
		return nil, cli.Failf(cli.CodeDataInUse, "wait until it has ended", "another backup is writing to %s", dir)
	} else if err != nil {
		return nil, cli.Failf(cli.CodeFile, "", "open the backup's directory: %w", err)
	}
	entries, _ := os.ReadDir(dir) // partsIn reports the error
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), outfile.UnfinishedPrefix) {
			_ = os.Remove(filepath.Join(dir, e.Name())) // the next backup tries again
		}
	}
	return unlock, nil
}

// backupInput is the files, directories and s3:// locations that a user names as a backup.
type backupInput struct {
	followedFlags
	// once is set if the caller reads the backup only once. Otherwise, a pipe is copied to a temporary file.
	once bool
	// onlyVerifies is set if the caller restores nothing, so that a choice between histories does no harm.
	onlyVerifies bool
	// spare lists directories for that copy, in case the temporary directory is in memory.
	spare []string

	files []backup.File
	// piped is set if one of the files is a pipe that wasn't copied.
	piped  bool
	copies []*outfile.ScratchFile
	// series is set once a following backup has been found.
	series *foundSeries
	// start is the beginning of the last file that was opened. bad is set if an entry has proved to be invalid.
	start *fileStart
	bad   error
}

// foundSeries is a series of a following backup.
type foundSeries struct {
	store        bucket.Store
	location, id string
	// lastPart is zero if the series' end is unknown.
	lastPart time.Time
}

// open finds the files and reads them. The caller closes the input.
func (in *backupInput) open(ctx context.Context, a *cli.App, args []string) (*backup.Series, error) {
	if err := in.find(ctx, a, args); err != nil {
		return nil, err
	}
	return scanBackup(patiently(ctx, &a.Printer), &a.Printer, cli.FileName(args[len(args)-1]), in.files)
}

// scanBackup is backup.Scan, and shows its progress.
func scanBackup(ctx context.Context, pr *cli.Printer, name string, files []backup.File) (*backup.Series, error) {
	bar := pr.LongProgress("reading "+name, 0)
	defer bar.Done()
	return backup.Scan(ctx, files, bar.Counter())
}

func (in *backupInput) close() {
	for _, f := range in.copies {
		_ = f.Close()
	}
}

func (in *backupInput) find(ctx context.Context, a *cli.App, args []string) error {
	if err := checkLocations(args...); err != nil {
		return err
	}
	identities, err := in.readIdentities(a)
	if err != nil {
		return err
	}
	ctx = patiently(ctx, &a.Printer)
	for _, arg := range args {
		followed, err := in.findFollowed(ctx, &a.Printer, arg, identities)
		switch {
		case err != nil:
			return err
		case followed:
			continue
		case in.until != "":
			return noBackupError{cli.Usagef("--until needs a location of `backup follow`, and %s is none", cli.FileName(arg))}
		}
		info, err := os.Stat(arg)
		switch {
		case bucket.IsS3(arg):
			objects, err := objectsAt(ctx, arg)
			if err != nil {
				return err
			}
			in.files = append(in.files, objects...)
			continue
		case arg == "-" && cli.IsTerminal(a.Stdin):
			return cli.Usagef("the backup is -, but standard input is a terminal: redirect it")
		case arg == "-" || err == nil && !info.IsDir() && !info.Mode().IsRegular():
			open, err := in.stream(ctx, a, arg)
			if err != nil {
				return cli.Failf(cli.CodeFile, "the copy needs room in $TMPDIR; a regular file needs no copy", "copy %s: %w", cli.FileName(arg), err)
			}
			in.files = append(in.files, backup.File{Name: cli.FileName(arg), Open: open})
			continue
		case err == nil && info.IsDir():
			var parts []backup.File
			if parts, err = partsIn(ctx, arg); err == nil && len(parts) == 0 {
				err = noBackupError{errors.New(arg + " contains no file whose name ends with " + partSuffix)}
			}
			if err := backup.Sort(ctx, parts); err != nil {
				return err
			}
			in.files = append(in.files, parts...)
		default:
			in.files = append(in.files, backupFile(arg))
		}
		if err != nil {
			return cli.Failf(cli.CodeFile, "", "read the backup: %w", err)
		}
	}
	return nil
}

// stream returns the function that opens standard input or a pipe. It makes a copy only if it must.
func (in *backupInput) stream(ctx context.Context, a *cli.App, name string) (func() (io.ReadCloser, error), error) {
	from := func(f *os.File, at int64) func() (io.ReadCloser, error) {
		return func() (io.ReadCloser, error) { return io.NopCloser(io.NewSectionReader(f, at, math.MaxInt64-at)), nil }
	}
	if f, ok := a.Stdin.(*os.File); ok && name == "-" {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			at, err := f.Seek(0, io.SeekCurrent)
			return from(f, at), err
		}
	}
	if in.once {
		in.piped = true
		return func() (io.ReadCloser, error) {
			r, w := io.Pipe()
			go func() { w.CloseWithError(spool(ctx, a, w, name)) }() // ends with the stream, or once r is closed
			return r, nil
		}, nil
	}
	f, err := a.PipeCopy(in.spare...)
	if err != nil {
		return nil, err
	}
	in.copies = append(in.copies, f)
	return from(f.File, 0), spool(ctx, a, f, name)
}

// spool copies standard input or a pipe. It returns as soon as ctx ends.
func spool(ctx context.Context, a *cli.App, to io.Writer, name string) error {
	copied := make(chan error, 1)
	go func() { // a stream may block for ever
		from := io.NopCloser(a.Stdin)
		err := error(nil)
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
