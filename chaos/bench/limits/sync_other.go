//go:build !linux

package limits

import "os"

func dataSync(f *os.File) error { return f.Sync() }

// Flush has no effect outside Linux.
func Flush(string) error { return nil }
