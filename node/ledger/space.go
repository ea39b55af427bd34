package ledger

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// DiskSpace returns the bytes that this process may still use on the file system of a directory, and
// the size of that file system.
func DiskSpace(dir string) (free, size uint64, err error) {
	usage, err := vfs.Default.GetDiskUsage(dir)
	if err != nil {
		return 0, 0, fmt.Errorf("read the free space of %s: %w", dir, err)
	}
	return usage.AvailBytes, usage.TotalBytes, nil
}
