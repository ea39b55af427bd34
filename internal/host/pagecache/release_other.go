//go:build !linux

package pagecache

func release(uintptr, int64, int64) {}
