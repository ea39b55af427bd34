package reread

import (
	"errors"
	"os"
)

// ErrPipe means that a file can't be read a second time, so nothing is known about it.
var ErrPipe = errors.New("a pipe can be read only once")

// RefusePipes returns ErrPipe if the set has Again, and a path is a pipe or a device.
func (s *Set) RefusePipes(paths ...string) error {
	trunk := s.trunk()
	if trunk == nil || !trunk.Again {
		return nil
	}
	for _, path := range paths {
		info, err := os.Stat(path)
		isDirectory := err == nil && info.IsDir()
		if special(path) && !isDirectory && path != os.DevNull {
			trunk.refusedPipes.Add(1)
			return ErrPipe
		}
	}
	return nil
}

// RefusedPipes counts those errors in the set and its branches. Some callers don't wrap errors, which could show a secret.
func (s *Set) RefusedPipes() int64 { return s.refusedPipes.Load() }
