//go:build unix

package logfollow

import (
	"os"
	"syscall"
)

// inodeOf returns the number that a file keeps when it is renamed, or 0.
func inodeOf(_ string, info os.FileInfo) uint64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return stat.Ino
	}
	return 0
}
