package hostinfo

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/exonode/exonode/internal/host/diskspace"
)

// enoughMemory is the lowest limit without a warning. It is decimal, so that both 256M and 256Mi pass.
const enoughMemory = 256e6

// ampleMemory is what a node may use under full load, unless it has a lower limit.
const ampleMemory = 500e6

// MemoryRemedy is the remedy for a MemoryProblem.
const MemoryRemedy = "raise the limit of its container or systemd unit to 512 MiB or more, and restart the node"

// MemoryProblem returns why a limit is too low for a node, or "". A limit of 0 means none.
func MemoryProblem(limit uint64) string {
	if limit == 0 || limit >= enoughMemory {
		return ""
	}
	return fmt.Sprintf("the memory limit of %s is too low, so the node may slow down or be killed under load", diskspace.Size(limit))
}

// MemoryLimit returns the lowest memory limit of this process's cgroup and its parents in bytes, or 0 if there is none.
func MemoryLimit() uint64 { return memoryLimit(os.DirFS("/")) }

// KeepWithin has the Go runtime keep within a cgroup's limit, unless GOMEMLIMIT is set. It returns the runtime's share, or 0.
func KeepWithin(limit uint64) uint64 {
	if limit == 0 || os.Getenv("GOMEMLIMIT") != "" {
		return 0
	}
	share := limit / 4 * 3 // the cgroup also counts the program's code, the kernel's buffers, and pages that wait to be written
	debug.SetMemoryLimit(int64(share))
	return share
}

// AmpleMemory reports whether a cgroup's limit and GOMEMLIMIT both allow 500 MB. A limit of 0 means none.
func AmpleMemory(limit uint64) bool {
	if os.Getenv("GOMEMLIMIT") != "" && debug.SetMemoryLimit(-1) < ampleMemory {
		return false
	}
	return limit == 0 || limit >= ampleMemory
}

func memoryLimit(root fs.FS) uint64 {
	const none = 1 << 62 // version 1 shows no limit as a number just below 1<<63, and version 2 as "max"
	lowest := uint64(none)
	for _, dir := range memoryGroups(root) {
		// Above memory.high, the kernel stalls the process. In version 1, memory.stat includes parents that a container hides.
		_, inherited, _ := strings.Cut(read(root, path.Join(dir, "memory.stat")), "hierarchical_memory_limit ")
		texts := []string{inherited}
		for _, name := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
			texts = append(texts, read(root, path.Join(dir, name)))
		}
		for _, text := range texts {
			text, _, _ = strings.Cut(text, "\n")
			if n, err := strconv.ParseUint(text, 10, 64); err == nil {
				lowest = min(lowest, n)
			}
		}
	}
	if lowest == none {
		return 0
	}
	return lowest
}

// memoryGroups returns the directories of the cgroups that may limit this process's memory; see cgroups(7).
func memoryGroups(root fs.FS) (dirs []string) {
	all := mounts(root)
	for line := range strings.Lines(read(root, "proc/self/cgroup")) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		for _, m := range all {
			v1 := m.fsType == "cgroup" && slices.Contains(m.options, "memory") && slices.Contains(strings.Split(controllers, ","), "memory")
			v2 := m.fsType == "cgroup2" && controllers == ""
			below, mounted := strings.CutPrefix(group+"/", strings.TrimSuffix(m.root, "/")+"/")
			if !mounted || strings.HasPrefix(below, "../") || !v1 && !v2 {
				continue
			}
			for below = path.Join(".", below); below != "."; below = path.Dir(below) {
				dirs = append(dirs, path.Join(".", m.point, below))
			}
			dirs = append(dirs, path.Join(".", m.point))
		}
	}
	return dirs
}
