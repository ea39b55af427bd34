package logfollow

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/exonode/exonode/internal/text/textfile"
)

// The head of a file is the first headBytes of its text, and then a checksum per line, for up to headLines
// within headText. So it grows with the file, and reaches beyond a banner or the header of a wide table.
const (
	headBytes = 1 << 10
	headLines = 256
	headText  = 128 << 10
)

func textHead(text []byte) []byte {
	head := bytes.Clone(text[:min(len(text), headBytes)])
	for line := range bytes.Lines(text[len(head):]) {
		if line[len(line)-1] != '\n' || len(head) == headBytes+headLines*crc32.Size {
			break
		}
		head = binary.BigEndian.AppendUint32(head, crc32.ChecksumIEEE(line))
	}
	return head
}

// linkTarget follows symbolic links. Unlike filepath.EvalSymlinks, it works while the target is missing.
func linkTarget(path string) string {
	for range 40 { // links can form a loop
		target, err := os.Readlink(path)
		if err != nil {
			break
		}
		if dir, err := filepath.EvalSymlinks(filepath.Dir(path)); err == nil && !filepath.IsAbs(target) {
			target = filepath.Join(dir, target)
		}
		path = target
	}
	return path
}

// rotatedNames returns a pattern for names such as app.log.1, app.log.old, app.log-20260131, app.1.log and
// app-2026-01-31T12-00-00.000.log.
func rotatedNames(path string) string {
	name := filepath.Base(path)
	ext := filepath.Ext(path)
	return regexp.QuoteMeta(name) + `([._-]\d[\dT._-]*|\.old)|` +
		regexp.QuoteMeta(strings.TrimSuffix(name, ext)) + `(\.\d+|[._-]\d{4}-?\d\d-?\d\d[\dT._-]*)` + regexp.QuoteMeta(ext)
}

// rotated returns the rotated files beside a log, oldest first. They are named after the log, or after the
// link that leads to it. It also returns the strays: files with other names that wanted accepts.
func rotated(path, link string, wanted func(name string) bool) ([]*sighting, error) {
	name := filepath.Base(path)
	pattern, err := regexp.Compile(`^(` + rotatedNames(path) + `|` + rotatedNames(link) + `)(\.(gz|zst|xz|bz2))?$`)
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(filepath.Dir(path))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("look for rotated files: %w", err)
	}
	var files []*sighting
	for _, e := range entries {
		stray := !pattern.MatchString(e.Name())
		if e.Name() == name || stray && !wanted(e.Name()) {
			continue
		}
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() { // otherwise, it was just renamed
			files = append(files, &sighting{info: info, stray: stray})
		}
	}
	slices.Reverse(files) // if the times are equal, app.log.2 is older than app.log.1
	slices.SortStableFunc(files, func(a, b *sighting) int { return a.info.ModTime().Compare(b.info.ModTime()) })
	return files, nil
}

// ErrTruncated means that a file was truncated while it was read.
var ErrTruncated = errors.New("the file was truncated")

// ErrNotRegular means that the log is a directory, a pipe or a device.
var ErrNotRegular = errors.New("not a regular file")

// Reader is an open file of a log.
type Reader struct {
	*os.File
	sighting
	scanned
}

// scanned is what a scan leaves for reading the file, and for the next scan.
type scanned struct {
	start []byte // the first bytes
	hole  int64  // the number of NUL bytes at the beginning
	polls int    // for which the file has looked unchanged
}

// openLogFile opens a file. Call scan before reading it.
func openLogFile(path string) (*Reader, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe would block
		return nil, &os.PathError{Op: "follow", Path: path, Err: ErrNotRegular}
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return &Reader{File: f}, nil
}

// scan reads the file's size and head.
func (l *Reader) scan() (err error) {
	if l.start, err = io.ReadAll(io.NewSectionReader(l.File, 0, headBytes)); err != nil {
		return err
	}
	if l.info, err = l.Stat(); err != nil || len(l.start) == 0 {
		return err
	}
	l.inode = inodeOf(l.Name(), l.info)
	l.compressed = bytes.HasPrefix(l.start, []byte("\x1f\x8b"))
	l.utf16 = l.start[0] >= 0xfe
	return l.scanHead()
}

// scanHead skips the NUL bytes at the beginning, and reads the head. A log has such bytes if it was truncated while its
// writer continued.
func (l *Reader) scanHead() error {
	from := int64(0)
	last := []byte{1}
	_, err := l.File.ReadAt(last, l.hole-1)
	if err == nil && l.start[0] == 0 && last[0] == 0 { // an earlier scan has read this far
		from = l.hole - 1
	}
	text := bufio.NewReader(textfile.Reader(io.NewSectionReader(l, from, l.info.Size()-from)))
	for l.hole = from; ; l.hole++ {
		c, err := text.ReadByte()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if c != 0 {
			b, err := io.ReadAll(io.LimitReader(io.MultiReader(bytes.NewReader([]byte{c}), text), headText))
			l.head = textHead(bytes.TrimSuffix(b, []byte("\ufffd"))) // half a character of UTF-16
			return err
		}
	}
}

// ReadAt fails with ErrTruncated instead of returning what was written after a truncation.
func (l *Reader) ReadAt(p []byte, offset int64) (int, error) {
	n, err := l.File.ReadAt(p, offset)
	now := make([]byte, len(l.start))
	if m, _ := l.File.ReadAt(now, 0); !bytes.Equal(now[:m], l.start) {
		return 0, ErrTruncated
	}
	return n, err
}

// Content returns the bytes that the file had when it was scanned.
func (l *Reader) Content() *io.SectionReader { return io.NewSectionReader(l, 0, l.info.Size()) }

// unchanged reports whether two descriptions are of the same file, with the same contents.
func unchanged(a, b os.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}
