package pagecache

import "golang.org/x/sys/unix"

// release releases a range of a file. A length of 0 means up to the end.
func release(fd uintptr, offset, length int64) {
	_ = unix.Fadvise(int(fd), offset, length, unix.FADV_DONTNEED) // otherwise the kernel frees the pages later
}
