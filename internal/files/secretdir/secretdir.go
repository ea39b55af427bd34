// Package secretdir creates the directories in which commands keep keys, tokens or entries. Each keeps itself out of
// Git, with an ignore file. The package never changes an ignore file, and never hides a file of the user's.
package secretdir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/exonode/exonode/internal/durable"
)

const (
	// IgnoreFile is the name of the ignore file.
	IgnoreFile = ".gitignore"
	// IgnoreAll is its content in a directory that a command has created.
	IgnoreAll = heading + "*\n"

	heading = "# Exonode keeps secrets here.\n"
)

// Make creates a directory that only its owner can enter, and that Git ignores. A directory that exists is the user's. If
// that is empty, Git ignores only the patterns in ours, which are the caller's files. Otherwise it stays unchanged.
func Make(dir string, ours ...string) error {
	text := IgnoreAll
	switch entries, err := os.ReadDir(dir); {
	case errors.Is(err, fs.ErrNotExist):
		if err := durable.MakeDir(dir, durable.SyncDirIfReadable); err != nil {
			return err
		}
	case err != nil || len(entries) > 0 || len(ours) == 0:
		return os.MkdirAll(dir, 0o700) // it fails for a file
	default:
		text = heading + "/" + IgnoreFile + "\n/" + strings.Join(ours, "\n/") + "\n"
	}
	return durable.WriteFile(filepath.Join(dir, IgnoreFile), []byte(text))
}
