// Package hostinfo reads what a host or container gives a node: its memory limit, and the kind of file system
// beneath its data directory. It also words the warnings, which the log, `exonode check` and the status share.
//
// It reads Linux's /proc and cgroup files. Without those files, it finds no problem.
package hostinfo

import (
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// mount is a line of /proc/self/mountinfo; see proc_pid_mountinfo(5).
type mount struct {
	id string
	// root is the directory of the file system that appears at point.
	root, point    string
	fsType, source string
	options        []string
}

var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

func mounts(root fs.FS) (all []mount) {
	for line := range strings.Lines(read(root, "proc/self/mountinfo")) {
		before, after, _ := strings.Cut(strings.TrimSpace(line), " - ")
		a := strings.Split(before, " ")
		b := strings.Split(after, " ")
		if len(a) >= 5 && len(b) >= 3 {
			all = append(all, mount{a[0], unescape(a[3]), unescape(a[4]), b[0], b[1], strings.Split(b[2], ",")})
		}
	}
	return all
}

// read returns a file's text, or "" if it can't be read.
func read(root fs.FS, name string) string {
	b, _ := fs.ReadFile(root, name)
	return string(b)
}

// EphemeralRemedy is the remedy for a data directory that is Ephemeral.
const EphemeralRemedy = "keep --data-dir on a disk; in a container, mount a persistent volume there"

// Ephemeral says where a directory is, such as "in memory (tmpfs)", if it won't outlast a restart of the machine or the
// removal of a container. Otherwise it returns "". The directory must exist.
func Ephemeral(dir string) string {
	f, err := os.Open(dir)
	if err != nil {
		return ""
	}
	defer f.Close()
	return ephemeral(os.DirFS("/"), f.Fd())
}

// ephemeral asks the kernel for an open directory's mount. A path could lead through links and hidden mounts.
func ephemeral(root fs.FS, fd uintptr) string {
	_, rest, _ := strings.Cut(read(root, fmt.Sprint("proc/self/fdinfo/", fd)), "mnt_id:")
	id, _, _ := strings.Cut(strings.TrimSpace(rest), "\n")
	for _, m := range mounts(root) {
		switch {
		case m.id != id:
		case slices.Contains([]string{"tmpfs", "ramfs", "devtmpfs"}, m.fsType):
			return "in memory (" + m.fsType + ")"
		case strings.HasPrefix(m.source, "/dev/zram"), strings.HasPrefix(m.source, "/dev/ram"):
			return "in memory (" + m.source + ")"
		case slices.Contains([]string{"overlay", "aufs", "fuse.fuse-overlayfs"}, m.fsType):
			return "in a container's own layer (" + m.fsType + ")"
		case strings.Contains(m.root, "/kubernetes.io~empty-dir/"):
			return "in a container's temporary volume (emptyDir)"
		}
	}
	return ""
}

// EphemeralProblem describes the risk of a data directory at a place that Ephemeral returned.
func EphemeralProblem(place string) string {
	return "the data directory is " + place + ", so its ledger can be lost with a restart or with the container"
}

// EphemeralBackupRemedy is the remedy for a backup in a directory that is Ephemeral.
const EphemeralBackupRemedy = "keep backups on a disk or in a bucket; in a container, mount a persistent volume there"

// EphemeralBackupProblem describes the risk of a backup at a place that Ephemeral returned.
func EphemeralBackupProblem(place string) string {
	return "the backup is " + place + ", so it can be lost with a restart or with the container"
}
