package outfile

import (
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// DiskDir returns the directory for temporary files that can grow with the chain. That is the temporary directory,
// unless it is in memory. DiskDir then prefers a writable directory on a disk: one of spare, or /var/tmp if the user
// hasn't set TMPDIR.
func DiskDir(spare ...string) string {
	if os.Getenv("TMPDIR") == "" {
		spare = append(slices.Clip(spare), "/var/tmp")
	}
	for _, dir := range spare {
		if inMemory(os.TempDir()) && !inMemory(dir) && unix.Access(dir+"/.", unix.W_OK) == nil {
			return dir
		}
	}
	return os.TempDir()
}

func inMemory(dir string) bool {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return false
	}
	return uint32(s.Type) == unix.TMPFS_MAGIC || uint32(s.Type) == unix.RAMFS_MAGIC
}
