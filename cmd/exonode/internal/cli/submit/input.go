package submit

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/textfile"
)

// eventInput is a file of events, or standard input.
type eventInput struct {
	countingReader
	file *os.File // nil if it isn't a regular file
	copy *os.File // of any other input, after snapshot
	size int64    // -1 if it isn't known
	io.Closer
}

func openInput(ctx context.Context, a *cli.App, path string) (*eventInput, error) {
	if path == "" || path == "-" {
		in := cancellable(ctx, a.Stdin)
		return &eventInput{countingReader: countingReader{r: in}, size: -1, Closer: in}, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, cli.Misuse(cli.CodeFile, "", fmt.Errorf("open --file: %w", err))
	}
	info, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	in := &eventInput{countingReader: countingReader{r: f}, size: -1, Closer: f}
	isDescriptor := path == "/dev/stdin" || strings.HasPrefix(path, "/dev/fd/") // it is another file each time
	if info.Mode().IsRegular() && !isDescriptor {
		in.file = f
		in.size = info.Size()
	}
	return in, nil
}

// readSeekerAt is a file, or a section of one.
type readSeekerAt interface {
	io.ReaderAt
	io.Seeker
}

// from returns the text from an offset on. It reads a plain file from there, and any other input
// from the start.
func (in *eventInput) from(offset int64) (io.Reader, error) {
	var start [1]byte
	if file, ok := in.r.(readSeekerAt); ok && in.file != nil && offset > 0 {
		_, err := file.ReadAt(start[:], 0)
		if err == nil && bytes.IndexByte([]byte("\x1f\xef\xfe\xff"), start[0]) < 0 { // no gzip, no byte order mark
			_, err = file.Seek(offset, io.SeekStart)
			in.n = uint64(offset)
			return in, err
		}
	}
	text := textfile.Reader(in)
	if _, err := io.CopyN(io.Discard, text, offset); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return text, nil
}

// cancellable returns a reader of r that ends when ctx does. Otherwise a terminal or an idle pipe would
// delay an interruption.
func cancellable(ctx context.Context, r io.Reader) *io.PipeReader {
	out, in := io.Pipe()
	context.AfterFunc(ctx, func() { in.CloseWithError(context.Cause(ctx)) })
	go func() { // ends with r, or with the process
		_, err := io.Copy(in, r)
		in.CloseWithError(err)
	}()
	return out
}

// countingReader counts what is read. It is for one goroutine.
type countingReader struct {
	r io.Reader
	n uint64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += uint64(n)
	return n, err
}

// written returns a time by which the input's records had been written.
func (in *eventInput) written() time.Time {
	if in.file != nil {
		if info, err := in.file.Stat(); err == nil {
			return info.ModTime()
		}
	}
	return time.Now()
}
