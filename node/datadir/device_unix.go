//go:build unix

package datadir

import (
	"os"
	"syscall"
)

// onOtherDevices reports whether two paths are known to be on different file systems.
func onOtherDevices(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && infoA.Sys().(*syscall.Stat_t).Dev != infoB.Sys().(*syscall.Stat_t).Dev
}
