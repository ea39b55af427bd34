package outfile

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/windows"
)

// createAs makes a temporary file whose errors name the path that the user knows. Unlike a file
// from os.OpenFile, it can be renamed while it is open. It inherits its directory's permissions.
func createAs(path, name string, _ fs.FileMode) (*os.File, error) {
	wide, err := windows.UTF16PtrFromString(name)
	if err != nil {
		return nil, &fs.PathError{Op: "create", Path: path, Err: err}
	}
	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	h, err := windows.CreateFile(wide, windows.GENERIC_READ|windows.GENERIC_WRITE, share, nil, windows.CREATE_NEW, windows.FILE_ATTRIBUTE_NORMAL, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "create", Path: path, Err: err}
	}
	return os.NewFile(uintptr(h), path), nil
}

// keepAttributes does nothing: Windows has no modes, and the directory decides who has access.
func keepAttributes(*os.File, fs.FileInfo, fs.FileMode) error { return nil }

const noFollow = 0

// lock locks a file until it is closed. The error is errBusy if another lock prevents that. Directories can't
// be locked. The locked byte lies beyond any content, which stays readable.
func lock(f *os.File, exclusive bool) error {
	flags := uint32(windows.LOCKFILE_FAIL_IMMEDIATELY)
	if exclusive {
		flags |= windows.LOCKFILE_EXCLUSIVE_LOCK
	}
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, &windows.Overlapped{OffsetHigh: 1 << 30})
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return errBusy
	}
	return err
}

// owner returns what os.Geteuid does on Windows.
func owner(fs.FileInfo) int { return -1 }
