package extract

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"

	"github.com/exonode/exonode/internal/text/textfile"
)

// The limits on lines, with their endings. The largest payload, of 4 MiB, gives a line of up to 30 MiB.
const (
	maxEntryLine = 64 << 20
	maxOtherLine = 2 << 20
)

const byteOrderMark = "\ufeff"

// Detect reports whether a file is meant as an extract. whole has all of the file's bytes, unchanged.
func Detect(file io.Reader) (isExtract bool, whole io.Reader) {
	const enough = 8 * StartSize
	var seen bytes.Buffer
	text := textfile.Reader(io.TeeReader(file, &seen))
	start, _ := io.ReadAll(io.LimitReader(text, enough)) // the next reader meets the error again
	rest := bytes.TrimLeft(start, "\r\n"+byteOrderMark)
	mostlyEmpty := len(start) == enough && len(rest) < StartSize // only an extract may begin with empty lines
	return mostlyEmpty || Begins(rest), io.MultiReader(&seen, file)
}

// lineReader splits an extract into lines, in linear time.
type lineReader struct {
	text   *bufio.Reader
	buffer []byte
	number int // of the current line
}

func newLineReader(file io.Reader) *lineReader {
	return &lineReader{text: bufio.NewReaderSize(textfile.Reader(file), 64<<10)}
}

// next returns the next line that isn't empty, or io.EOF. The line is valid until the next call.
func (r *lineReader) next() ([]byte, error) {
	for {
		if err := r.fill(); err != nil {
			return nil, err
		}
		line := bytes.TrimRight(r.buffer, "\r\n")
		if r.number == 1 {
			line = bytes.TrimLeft(line, byteOrderMark)
		}
		if len(line) > 0 {
			return line, nil
		}
	}
}

// fill reads one line into the buffer, with its ending.
func (r *lineReader) fill() error {
	r.number++
	r.buffer = r.buffer[:0]
	for {
		part, err := r.text.ReadSlice('\n')
		r.buffer = append(r.buffer, part...)
		limit := maxOtherLine
		if bytes.HasPrefix(r.buffer, []byte(`{"sequence":`)) || bytes.HasPrefix(r.buffer, []byte(shareStart)) {
			limit = maxEntryLine
		}
		switch {
		case len(r.buffer) > limit:
			return fmt.Errorf("%w: line %d has more than %d MiB", ErrFormat, r.number, limit>>20)
		case errors.Is(err, io.EOF) && len(r.buffer) > 0:
			return nil
		case errors.Is(err, io.ErrUnexpectedEOF):
			return errCut
		case errors.Is(err, gzip.ErrHeader), errors.Is(err, gzip.ErrChecksum):
			return fmt.Errorf("%w: %w", ErrFormat, err)
		case !errors.Is(err, bufio.ErrBufferFull):
			return err
		}
	}
}
