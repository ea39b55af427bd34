//go:build !linux

package outfile

import "os"

// DiskDir returns the temporary directory. Only Linux usually keeps that in memory.
func DiskDir(...string) string { return os.TempDir() }
