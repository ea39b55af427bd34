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
	return join(keepAttributes(f, secretInfo{settings}), f.Close())
}

type secretInfo struct{ fs.FileInfo }

// Mode implements fs.FileInfo.
func (i secretInfo) Mode() fs.FileMode {
	if i.FileInfo.Mode()&0o044 == 0o040 {
		return 0o640
	}
	return 0o600
}
