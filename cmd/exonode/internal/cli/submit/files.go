package submit

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/textfile"
)

// listedFile is one of several files of a run, as it was when the run began.
type listedFile struct {
	path   string
	info   os.FileInfo
	failed bool // it was reported as unreadable
	// log is the position of the first file of the same log. Rotated files have an age or a date.
	log, age int
	date     string
}

// rotatedName splits names such as app.log.2, app.2.log and app.log-20260131.
var rotatedName = regexp.MustCompile(`^(.+?)(?:\.(0|[1-9]\d?\d?)|[._-](\d{4}-?\d\d-?\d\d[\dT._-]*?))?(\.[a-z]+)?$`)

// setFiles takes the paths of --file. If they are several, or a directory, it lists their files, with the rotated files of each
// log oldest first. Their names decide that, since copying changes their times.
func (f *submitFlags) setFiles(paths []string) error {
	f.paths = paths
	if len(paths) == 0 {
		return nil
	}
	f.file = paths[0]
	if len(paths) == 1 && (f.file == "-" || !isDirectory(f.file)) {
		return nil
	}
	if f.follow {
		return cli.Usagef("--follow takes one file, and finds its rotated files itself: run a command for each log")
	}
	if f.resume != "" {
		return cli.Usagef("--resume takes one file: for several, pass --run NAME instead, and repeat the command to continue without duplicates")
	}
	list := fileList{listed: make(map[string]bool), logs: make(map[string]int)}
	for _, path := range paths {
		if err := list.add(path, true); err != nil {
			return cli.Misuse(cli.CodeFile, "", fmt.Errorf("open --file: %w", err))
		}
	}
	if list.files == nil {
		return cli.Usagef("--file %s is a directory without files", f.file)
	}
	f.files = slices.DeleteFunc(list.files, list.isCompressedCopy)
	slices.SortStableFunc(f.files, func(a, b *listedFile) int { return cmp.Or(a.log-b.log, b.age-a.age, cmp.Compare(a.date, b.date)) })
	f.file = f.files[0].path
	return nil
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// fileList collects the files of --file.
type fileList struct {
	files  []*listedFile
	listed map[string]bool // by resolved path
	logs   map[string]int  // listedFile.log, by the log's name
}

// add adds a file, or the files below a directory. named is set if the command line has the path.
func (l *fileList) add(path string, named bool) error {
	info, err := os.Stat(path)
	special := err == nil && !info.IsDir() && !info.Mode().IsRegular()
	if path == "-" || named && special {
		return fmt.Errorf("%s is not a regular file, so it must be the only input", path)
	}
	if err != nil {
		return err
	}
	target := resolved(path)
	if target != "" && l.listed[target] {
		return nil
	}
	l.listed[target] = true
	switch {
	case info.Mode().IsRegular():
		l.addFile(path, info)
	case info.IsDir():
		return l.addDirectory(path)
	}
	return nil
}

func (l *fileList) addFile(path string, info os.FileInfo) {
	name := rotatedName.FindStringSubmatch(strings.TrimSuffix(path, ".gz"))
	if name == nil {
		name = []string{1: path, 4: ""}
	}
	log := name[1] + name[4]
	if l.logs[log] == 0 {
		l.logs[log] = len(l.logs) + 1
	}
	age, err := strconv.Atoi(name[2])
	if err != nil {
		age = -1
	}
	l.files = append(l.files, &listedFile{path: path, info: info, log: l.logs[log], age: age, date: cmp.Or(name[3], "now")})
}

func (l *fileList) addDirectory(path string) error {
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") {
			continue
		}
		if err := l.add(filepath.Join(path, e.Name()), false); err != nil {
			return err
		}
	}
	return nil
}

// isCompressedCopy reports whether the list also has a file's text uncompressed, as after gunzip --keep.
func (l *fileList) isCompressedCopy(file *listedFile) bool {
	plain, compressed := strings.CutSuffix(file.path, ".gz")
	return compressed && l.listed[resolved(plain)] && sameText(file.path, plain)
}

// resolved returns a file's absolute path without links. It returns "" for a file that can't be opened.
func resolved(path string) string {
	path, _ = filepath.Abs(path)
	path, _ = filepath.EvalSymlinks(path)
	return path
}

// sameText reports whether two files can be read, and have the same text once they are decompressed.
func sameText(a, b string) bool {
	sum := func(path string) string {
		file, err := os.Open(path)
		if err != nil {
			return ""
		}
		defer file.Close()
		hash := sha256.New()
		if _, err := io.Copy(hash, textfile.Reader(file)); err != nil {
			return ""
		}
		return string(hash.Sum(nil))
	}
	second := sum(b)
	return second != "" && second == sum(a)
}

// openOnly opens the run's only input. With several files, it returns an empty one.
func (f *submitFlags) openOnly(ctx context.Context, a *cli.App) (*eventInput, error) {
	if f.files != nil {
		return &eventInput{Closer: io.NopCloser(nil)}, nil
	}
	return openInput(ctx, a, f.file)
}

// eachInput visits the only input, or else each file from its beginning to where it ended when it was listed. It reports and
// counts the files that can't be read to their end, and goes on.
func (r *linesRun) eachInput(ctx context.Context, only *eventInput, visit func(*eventInput) error) error {
	if r.f.files == nil {
		return visit(only)
	}
	for _, file := range r.f.files {
		if file.failed {
			continue
		}
		r.f.file = file.path
		r.reading = file.path
		r.state.Last = client.LinePosition{}
		r.state.Syntax = ""
		r.state.Equal = equalLines{}
		err := r.visitFile(ctx, file, visit)
		if ctx.Err() != nil || cli.Is[*client.IncompleteError](err) {
			return cmp.Or(err, context.Cause(ctx))
		}
		if err != nil {
			file.failed = true
			r.failedFiles++
			r.refuse(linePlace{File: file.path}, err)
		}
	}
	return nil
}

// visitFile visits a file up to the size that it had when it was listed.
func (r *linesRun) visitFile(ctx context.Context, file *listedFile, visit func(*eventInput) error) error {
	in, err := openInput(ctx, r.a, file.path)
	if err != nil {
		return err
	}
	defer func() { in.Close() }() // snapshot may replace the Closer
	in.r = io.NewSectionReader(in.r.(io.ReaderAt), 0, file.info.Size())
	in.size = file.info.Size()
	if now, _ := os.Stat(file.path); !os.SameFile(now, file.info) || now.Size() < in.size {
		return cli.Failf(cli.CodeInput, "", "the file was rotated during the import")
	}
	return visit(in)
}

// suffixAcrossFiles returns the suffix for a record that only its place identifies, if earlier files of the run have the same text in the
// same place. They are different events. Counting them gives the same IDs whatever the files' names and order are.
func (r *linesRun) suffixAcrossFiles(h *inputRecord) string {
	if len(r.f.files) < 2 || h.Err != nil || !r.identifiedByPlace(h) {
		return ""
	}
	if r.places == nil {
		r.places = make(map[[16]byte]int32)
	}
	sum := sha256.Sum256([]byte(h.local.ID))
	key := [16]byte(sum[:])
	r.places[key]++
	return suffix(int(r.places[key]))
}

// identifiedByPlace reports whether a record's ID derives from its place in the file, since it has no ID of its own.
func (r *linesRun) identifiedByPlace(h *inputRecord) bool {
	if r.mapping != nil && r.mapping.File().IDFrom != "" {
		return h.Identity.ByPlace && h.Identity.Own == ""
	}
	return h.local.ID == h.Record.ID(r.state.Run)
}
