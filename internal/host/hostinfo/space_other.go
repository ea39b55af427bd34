//go:build !linux && !darwin

package hostinfo

// FreeSpace knows nothing on this platform.
func FreeSpace(string) (bytes int64, known bool) { return 0, false }
