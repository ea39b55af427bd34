package nodeuser

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// shared lists directories whose owner must not change.
var shared = strings.Fields("/ /etc /home /mnt /opt /root /run /srv /tmp /usr /var /var/backups /var/lib /var/log")

// PermissionHint names the process's user, the owner and mode of the file or directory that is in the way, and the remedy.
// It returns "" unless the file system has refused access.
func PermissionHint(err error) string {
	var op, path string
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		op = e.Op
		path = e.Path
		err = e.Err
	} else if e, ok := errors.AsType[*os.LinkError](err); ok {
		op = "rename"
		path = e.New
		err = e.Err
	}
	if path == "" || op == "fork/exec" || err != syscall.EACCES && err != syscall.EPERM && err != syscall.EROFS {
		return ""
	}
	if slices.Contains([]string{"create", "mkdir", "remove", "rename"}, op) {
		path = filepath.Dir(path)
	}
	path, info := nearest(path)
	uid, gid, known := fileOwner(info)
	if !known {
		return ""
	}
	self := os.Geteuid()
	needs := fs.FileMode(0o600)
	chown := "chown"
	if info.IsDir() {
		needs = 0o700
		chown = "chown -R"
	}
	remedy := fmt.Sprintf("if it is meant for this user alone, run `%s %d %s` as root", chown, self, path)
	if data := dataDirOf(path); data != "" { // its other files probably have the same owner
		remedy = fmt.Sprintf("use the node's own user, or run `chown -R %d %s` as root", self, data)
	} else if op == "mkdir" || slices.Contains(shared, path) {
		remedy = fmt.Sprintf("give this user a directory of its own, with `install -d -o %d DIRECTORY` as root", self)
	}
	switch {
	case err == syscall.EROFS:
		remedy = "its file system is read-only, so mount a writable volume there"
	case uid == self && info.Mode()&needs != needs:
		remedy = fmt.Sprintf("run `chmod u+rwX %s`", path)
	case uid == self:
		remedy = "that allows access, so check its attributes, and SELinux or AppArmor (a container's mount may need :Z)"
	case nameOf(self) == strconv.Itoa(self): // as in a container
		remedy += " (for a container: on the host, with the host's path)"
	}
	return fmt.Sprintf("this process runs as user %s, and %s belongs to user %s and group %d, with mode %04o: %s; or use another path",
		nameOf(self), path, nameOf(uid), gid, info.Mode().Perm(), remedy)
}

// nearest returns the last file or directory on the way to a path that this process can see. It follows symbolic links.
func nearest(path string) (string, fs.FileInfo) {
	if full, err := filepath.Abs(path); err == nil {
		path = full
	}
	for range 255 {
		if info, err := os.Stat(path); err == nil {
			return path, info
		}
		target, _ := os.Readlink(path) // "" leads to the parent
		if !filepath.IsAbs(target) {
			target = filepath.Join(filepath.Dir(path), target)
		}
		path = target
	}
	return path, nil
}

// dataDirOf returns the node's data directory that contains an absolute path, or "".
func dataDirOf(path string) string {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Stat(filepath.Join(path, "FORMAT")); err == nil {
			return path
		}
	}
	return ""
}

// nameOf returns a user's number, with the name if there is one.
func nameOf(uid int) string {
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return fmt.Sprintf("%d (%s)", uid, u.Username)
	}
	return strconv.Itoa(uid)
}
