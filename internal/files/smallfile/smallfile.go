// Package smallfile reads whole files that are small by nature, such as policies, keys and
// certificates. If a caller names a large file or a device by mistake, it gets an error, and memory
// use stays within the limit.
package smallfile

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/exonode/exonode/internal/text/textfile"
)

// These are the default size limits, in bytes.
const (
	// Secret is for keys, tokens and certificates.
	Secret = 1 << 20
	// Settings is for files that people write.
	Settings = 1 << 20
)

// Error reports a file that is too large.
type Error struct {
	Name string
	// Size is the file's size in bytes, or -1 if that isn't known. Limit is the maximum size.
	Size, Limit int64
}

// Error implements error.
func (e *Error) Error() string {
	if e.Size < 0 {
		return fmt.Sprintf("%s is too large: the limit is %d bytes", e.Name, e.Limit)
	}
	return fmt.Sprintf("%s is too large: it has %d bytes, and the limit is %d", e.Name, e.Size, e.Limit)
}

// Text returns the text of a file, however it was saved: see plaintext.Text. Use it for every file that
// people write, copy or edit.
func Text(path string, limit int64) ([]byte, error) { return open(path, limit, TextOf) }

// TextOf is like Text, for an open file. The name is for errors.
func TextOf(r io.Reader, name string, limit int64) ([]byte, error) {
	b, err := ReadAll(textfile.Reader(r), name, limit)
	if err != nil {
		return nil, err
	}
	return textfile.Text(b, name)
}

// Read returns the exact bytes of a file. Use it for payloads, and for files that only programs write.
func Read(path string, limit int64) ([]byte, error) { return open(path, limit, ReadAll) }

// ReadAll is like Read, for an open file. The name is for errors.
func ReadAll(r io.Reader, name string, limit int64) ([]byte, error) {
	b, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(b)) > limit {
		return nil, &Error{Name: name, Size: -1, Limit: limit}
	}
	return b, nil
}

func open(path string, limit int64, read func(io.Reader, string, int64) ([]byte, error)) (content []byte, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	// A device or a pipe doesn't report a size.
	if info.Mode().IsRegular() && info.Size() > limit {
		return nil, &Error{Name: path, Size: info.Size(), Limit: limit}
	}
	return read(f, path, limit)
}
