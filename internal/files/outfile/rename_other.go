//go:build !linux

package outfile

import "errors"

func renameNew(_, _ string) error { return errors.ErrUnsupported }
