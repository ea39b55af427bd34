//level:full

package hostinfo

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

// files returns a file system from pairs of names and texts.
func files(pairs ...string) fstest.MapFS {
	root := make(fstest.MapFS)
	for i := 0; i < len(pairs); i += 2 {
		root[pairs[i]] = &fstest.MapFile{Data: []byte(pairs[i+1] + "\n")}
	}
	return root
}

func TestMemoryLimit(t *testing.T) {
	const (
		v2        = "30 23 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate"
		v1        = "37 36 0:33 / /cpu rw - cgroup cgroup rw,cpu\n40 36 0:36 / /cg rw - cgroup cgroup rw,memory\n46 36 0:42 / /unified rw - cgroup2 cgroup2 rw"
		container = `40 36 0:36 /docker/a\134x2db /cg ro master:9 - cgroup cgroup rw,memory`
		unlimited = "9223372036854771712"
	)
	for name, test := range map[string]struct {
		mounts, groups string
		files          []string
		want           uint64
	}{
		"no cgroups":           {"", "", nil, 0},
		"v2 in a container":    {v2, "0::/", []string{"cg/memory.max", "100"}, 100},
		"v2 without a limit":   {v2, "0::/a", []string{"cg/a/memory.max", "max", "cg/a/memory.high", "max"}, 0},
		"v2, a parent's limit": {v2, "0::/a/b/c", []string{"cg/a/memory.max", "100", "cg/a/b/memory.max", "200", "cg/a/b/c/memory.max", "max"}, 100},
		"v2, a sibling's":      {v2, "0::/a/b", []string{"cg/a/c/memory.max", "100"}, 0},
		"v2, MemoryHigh":       {v2, "0::/a:b", []string{"cg/a:b/memory.max", "200", "cg/a:b/memory.high", "100"}, 100},
		"v2, outside":          {v2, "0::/../b", []string{"cg/memory.max", "100"}, 0},
		"v1":                   {v1, "4:memory:/a\n1:cpu:/b\n0::/", []string{"cg/a/memory.limit_in_bytes", "200", "cg/b/memory.limit_in_bytes", "100"}, 200},
		"v1 without a limit":   {v1, "4:memory:/a", []string{"cg/a/memory.limit_in_bytes", unlimited}, 0},
		"v1, a parent's limit": {v1, "4:memory:/a/b", []string{"cg/a/memory.limit_in_bytes", "100", "cg/a/b/memory.limit_in_bytes", unlimited}, 100},
		"v1 in a container":    {container, `4:memory:/docker/a\x2db`, []string{"cg/memory.limit_in_bytes", "100"}, 100},
		"v1, another's mount":  {container, `4:memory:/docker/a\x2dbc`, []string{"cg/memory.limit_in_bytes", "100"}, 0},
		"v1, a hidden parent": {container, `4:memory:/docker/a\x2db`,
			[]string{"cg/memory.limit_in_bytes", unlimited, "cg/memory.stat", "rss 1\nhierarchical_memory_limit 100\ntotal_rss 1"}, 100},
	} {
		if got := memoryLimit(files(append(test.files, "proc/self/mountinfo", test.mounts, "proc/self/cgroup", test.groups)...)); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}

func TestEphemeral(t *testing.T) {
	for mount, want := range map[string]string{
		"/ /d rw - ext4 /dev/vda rw":                           "",
		"/ /d rw - fuse.s3fs s3fs rw":                          "",
		"/ /d rw shared:1 - tmpfs  rw":                         "in memory (tmpfs)",
		"/ /d rw - ramfs none rw":                              "in memory (ramfs)",
		"/ /d rw - ext4 /dev/zram0 rw":                         "in memory (/dev/zram0)",
		"/ / rw - overlay overlay rw,lowerdir=/l":              "in a container's own layer (overlay)",
		"/ / rw - fuse.fuse-overlayfs fuse-overlayfs rw":       "in a container's own layer (fuse.fuse-overlayfs)",
		"/p/kubernetes.io~empty-dir/d /d rw - xfs /dev/sda rw": "in a container's temporary volume (emptyDir)",
	} {
		root := files("proc/self/fdinfo/5", "pos:\t0\nmnt_id:\t31\nino:\t3", "proc/self/mountinfo", "3 1 0:1 / / rw - overlay overlay rw\n31 3 0:2 "+mount)
		if got := ephemeral(root, 5); got != want {
			t.Errorf("%s: got %q, want %q", mount, got, want)
		}
	}
}

// TestEphemeralLink uses the kernel's own files.
func TestEphemeralLink(t *testing.T) {
	if b, _ := os.ReadFile("/proc/mounts"); !strings.Contains(string(b), " /dev/shm tmpfs ") {
		t.Skip("needs a tmpfs at /dev/shm; TestEphemeral covers the rule")
	}
	link := filepath.Join(t.TempDir(), "data")
	if err := os.Symlink("/dev/shm", link); err != nil {
		t.Fatal(err)
	}
	if got, other := Ephemeral(link), Ephemeral("/proc"); got != "in memory (tmpfs)" || other != "" {
		t.Errorf("got %q, and %q for /proc", got, other)
	}
}
