// Package residue searches files and objects for payloads that should be gone. Closed segments are compressed, so it
// also searches the content of every zstd frame. It knows no other format, so a leftover file can't hide from it.
package residue

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/klauspost/compress/zstd"
)

var magic = []byte{0x28, 0xb5, 0x2f, 0xfd}

// Contains reports whether data has a text, as it is or in a zstd frame.
func Contains(data []byte, text string) bool {
	if bytes.Contains(data, []byte(text)) {
		return true
	}
	frames, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		panic(err) // the options are valid
	}
	defer frames.Close()
	for at := bytes.Index(data, magic); at >= 0; at = bytes.Index(data, magic) {
		if frames.Reset(bytes.NewReader(data[at:])) == nil {
			content, _ := io.ReadAll(frames) // it fails at the bytes that follow the frame
			if bytes.Contains(content, []byte(text)) {
				return true
			}
		}
		data = data[at+len(magic):]
	}
	return false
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
