//go:build unix

package nodeuser

import (
	"io/fs"
	"syscall"
)

// owner returns a file's user and group, and its number of names.
func owner(info fs.FileInfo) (uid, gid, names int) {
	stat := info.Sys().(*syscall.Stat_t)
	return int(stat.Uid), int(stat.Gid), int(stat.Nlink)
}
