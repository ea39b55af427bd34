package outfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

const (
	// IgnoreFile is the name of the ignore file.
	IgnoreFile = ".gitignore"
	// IgnoreAll is its content in a directory that a command has created.
	IgnoreAll = heading + "*\n"

	heading = "# Exonode keeps secrets here.\n"
)

// MakeSecretDir creates a directory that only its owner can enter, and that Git ignores. A directory that exists is the user's. If
// that is empty, Git ignores only the patterns in ours, which are the caller's files. Otherwise it stays unchanged.
func MakeSecretDir(dir string, ours ...string) error {
	text := IgnoreAll
	switch entries, err := os.ReadDir(dir); {
	case errors.Is(err, fs.ErrNotExist):
		if err := atomicfile.MakeDir(dir, atomicfile.SyncDirIfReadable); err != nil {
			return err
		}
	case err != nil || len(entries) > 0 || len(ours) == 0:
		return os.MkdirAll(dir, 0o700) // it fails for a file
	default:
		text = heading + "/" + IgnoreFile + "\n/" + strings.Join(ours, "\n/") + "\n"
	}
	return atomicfile.WriteFile(filepath.Join(dir, IgnoreFile), []byte(text))
}
