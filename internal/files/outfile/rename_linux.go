package outfile

import "golang.org/x/sys/unix"

// renameNew renames a file in one step, and fails if the new name exists. Some file systems can't.
func renameNew(from, to string) error {
	return unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
}
