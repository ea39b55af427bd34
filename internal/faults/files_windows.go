package faults

import "errors"

func exhaustFiles(exhausted bool) error {
	if exhausted {
		return errors.New("open files can't be limited on Windows")
	}
	return nil
}
