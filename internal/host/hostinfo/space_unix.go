//go:build linux || darwin

package hostinfo

import "syscall"

// FreeSpace returns the bytes that a user may still write to a directory's file system.
func FreeSpace(dir string) (bytes int64, known bool) {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil || s.Blocks == 0 { // some shares report no size
		return 0, false
	}
	return int64(s.Bavail) * int64(s.Bsize), true
}
