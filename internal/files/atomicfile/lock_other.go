//go:build !unix && !windows

package atomicfile

import "errors"

// Lock returns errors.ErrUnsupported, since this platform has no file locks.
func Lock(string) (func() error, error) { return nil, errors.ErrUnsupported }
