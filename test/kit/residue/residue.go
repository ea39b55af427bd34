// Package residue searches files and objects for payloads that should be gone. Closed segments are compressed, so it
// also searches the content of every zstd frame. It knows no other format, so a leftover file can't hide from it.
package residue

import (
	"bytes"
	"errors"
	"io/fs"
	"iter"
	"os"
	"path/filepath"

	"github.com/klauspost/compress/zstd"
)

var magic = []byte{0x28, 0xb5, 0x2f, 0xfd}

// Contains reports whether data has a text, as it is or in a zstd frame.
func Contains(data []byte, text string) bool {
	for content := range Expand(data) {
		if bytes.Contains(content, []byte(text)) {
			return true
		}
	}
	return false
}

// Expand yields data, and then the content of each zstd frame in it. It reuses the memory of those.
func Expand(data []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if !yield(data) {
			return
		}
		frames, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
		if err != nil {
			panic(err) // the options are valid
		}
		defer frames.Close()
		var content bytes.Buffer
		for at := bytes.Index(data, magic); at >= 0; at = bytes.Index(data, magic) {
			if frames.Reset(bytes.NewReader(data[at:])) == nil {
				content.Reset()
				_, _ = content.ReadFrom(frames) // it fails at the bytes that follow the frame
				if !yield(content.Bytes()) {
					return
				}
			}
			data = data[at+len(magic):]
		}
	}
}

// Find returns the path of a file below dir that contains a text, or "". It skips files that are deleted meanwhile.
func Find(dir, text string) (found string, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		var data []byte
		if err == nil && d.Type().IsRegular() {
			data, err = os.ReadFile(path)
		}
		if Contains(data, text) {
			found = path
			return filepath.SkipAll
		}
		if path != dir && errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return found, err
}
