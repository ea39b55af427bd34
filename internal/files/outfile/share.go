package outfile

import (
	"io/fs"
	"os"
)

// Share makes a secret readable by the service that reads a file of settings. The secret gets the owner and the group of
// that file. The group may read it only if it may read the settings, and other users may not. Share
// leaves a secret as it is if it is another user's, or if its mode isn't 0600: someone has chosen its readers.
func Share(secret string, settings fs.FileInfo) error {
	if info, err := os.Lstat(secret); err != nil || info.Mode() != 0o600 || !own(info) {
		return err
	}
	f, err := os.OpenFile(secret, os.O_RDONLY|noFollow, 0)
	if err != nil {
		return err
	}
	mode := fs.FileMode(0o600)
	if settings.Mode()&0o044 == 0o040 {
		mode = 0o640
	}
	return join(keepAttributes(f, settings, mode), f.Close())
}
