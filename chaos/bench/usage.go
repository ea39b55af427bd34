package bench

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/timing/wait"
)

// ProcessUse is the resource usage of a process until the end of the cells. A node's usage counts
// from its start, and that of this process from when the cluster was running.
type ProcessUse struct {
	Name   string `json:"name"`
	Leader bool   `json:"leader"`
	// CPUSeconds is user plus system time.
	CPUSeconds float64 `json:"cpu_seconds"`
	// Resident is the memory at the end of the cells, and Peak the maximum.
	Resident uint64 `json:"resident_bytes"`
	Peak     uint64 `json:"peak_resident_bytes"`
	// Written is the number of bytes that the process wrote to disks.
	Written uint64 `json:"written_bytes"`
}

// process reads the usage of a process on this machine from /proc. Without /proc, everything is
// zero.
type process struct {
	name, api string
	pid       int
	// parent makes the processor time include child processes, such as PostgreSQL's backends.
	parent bool
	// cpuBefore and writtenBefore are the usage when the cells began. Before that, this process
	// measured the limits.
	cpuBefore     time.Duration
	writtenBefore uint64
}

func newProcess(name, api string, pid int) *process {
	p := &process{name: name, api: api, pid: pid}
	if pid == os.Getpid() {
		p.cpuBefore = p.cpu()
		p.writtenBefore = procFile(pid, "io")["write_bytes"]
	}
	return p
}

// ticksPerSecond is USER_HZ, the unit of times in /proc. It is 100 on every platform that Go
// supports.
const ticksPerSecond = 100

// cpu returns the processor time that the process has used.
func (p *process) cpu() time.Duration {
	for {
		sum, ended := cpuTimes(strconv.Itoa(p.pid))
		if !p.parent {
			return sum
		}
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", p.pid))
		for child := range strings.FieldsSeq(string(children)) {
			own, _ := cpuTimes(child)
			sum += own
		}
		// A child that has ended meanwhile may be missing from both figures.
		if _, now := cpuTimes(strconv.Itoa(p.pid)); now == ended {
			return sum + ended
		}
	}
}

// cpuTimes returns the user and system time of a process, and that of its children that have ended; see
// proc_pid_stat(5).
func cpuTimes(pid string) (own, ended time.Duration) {
	b, err := os.ReadFile("/proc/" + pid + "/stat")
	if err != nil {
		return 0, 0
	}
	// The second field is the process name in parentheses, which can contain anything.
	fields := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))
	if len(fields) < 15 {
		return 0, 0
	}
	field := func(i int) time.Duration {
		ticks, _ := strconv.ParseUint(fields[i], 10, 64)
		return time.Duration(ticks) * time.Second / ticksPerSecond
	}
	return field(11) + field(12), field(13) + field(14)
}

// cpuOf returns the processor time that the processes have used together.
func cpuOf(procs []*process) (sum time.Duration) {
	for _, p := range procs {
		sum += p.cpu()
	}
	return sum
}

// A cluster is idle if it uses at most idleCPU within idleWindow. After a load, compression can rest for more
// than half of that.
const (
	idleEvery    = 50 * time.Millisecond
	idleWindow   = 500 * time.Millisecond
	idleCPU      = 40 * time.Millisecond
	idlePatience = time.Minute
)

// awaitIdle waits until a cluster has finished its background work, such as indexing and compaction.
func (b *bench) awaitIdle(ctx context.Context, name string, nodes []*process) error {
	_, err := b.idleSince(ctx, name, func() time.Duration { return cpuOf(nodes) })
	return err
}

// idleSince is like awaitIdle, and returns when the work ended. cpu returns the cluster's processor time so far.
func (b *bench) idleSince(ctx context.Context, name string, cpu func() time.Duration) (time.Time, error) {
	type sample struct {
		at   time.Time
		used time.Duration
	}
	started := time.Now()
	quiet := []sample{{started, cpu()}}
	for time.Since(started) < idlePatience {
		if !wait.For(ctx, idleEvery) {
			return time.Time{}, ctx.Err()
		}
		now := sample{time.Now(), cpu()}
		quiet = append(quiet, now)
		if b.compressing() {
			quiet = []sample{now}
		}
		for now.used-quiet[0].used > idleCPU {
			quiet = quiet[1:]
		}
		if now.at.Sub(quiet[0].at) >= idleWindow {
			return quiet[0].at, nil
		}
	}
	b.warn("%s was still busy %v after its last event", name, idlePatience)
	return time.Now(), nil
}

// compressing reports whether a node of this run is writing a segment anew. It may then wait for the disk, or rest, and
// so seem idle.
func (b *bench) compressing() bool {
	if b.lab == nil {
		return false
	}
	for _, p := range b.nodes() {
		drafts, _ := fs.Glob(os.DirFS(b.lab.DataDir(p.name)), "ledger/entries/*.tmp") // the pattern is valid
		if len(drafts) > 0 {
			return true
		}
	}
	return false
}

// microsPer returns a time per event, in microseconds.
func microsPer(d time.Duration, events uint64) float64 {
	return float64(d.Microseconds()) / float64(events)
}

func (p *process) use(leader string) ProcessUse {
	status := procFile(p.pid, "status")
	io := procFile(p.pid, "io")
	return ProcessUse{
		Name: p.name, Leader: p.api != "" && p.api == leader, CPUSeconds: (p.cpu() - p.cpuBefore).Seconds(),
		Resident: status["VmRSS"] << 10, Peak: status["VmHWM"] << 10, Written: io["write_bytes"] - p.writtenBefore,
	}
}

// procFile reads the numbers from a file with a name and a value per line.
func procFile(pid int, name string) map[string]uint64 {
	out := make(map[string]uint64)
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
	if err != nil {
		return out
	}
	for line := range strings.Lines(string(b)) {
		key, rest, _ := strings.Cut(line, ":")
		if value := strings.Fields(rest); len(value) > 0 {
			if n, err := strconv.ParseUint(value[0], 10, 64); err == nil {
				out[strings.TrimSpace(key)] = n
			}
		}
	}
	return out
}

// loadAverage returns the machine's load average, or "" if it isn't available.
func loadAverage() string {
	b, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return ""
	}
	fields := strings.Fields(string(b))
	return strings.Join(fields[:min(3, len(fields))], " ")
}

// fileSystem returns the type of the file system that contains a directory according to the mount
// table, or "" if it is unknown.
func fileSystem(dir string) string {
	b, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return ""
	}
	best := ""
	kind := ""
	for line := range strings.Lines(string(b)) {
		f := strings.Fields(line)
		if len(f) < 3 {
			continue
		}
		at := strings.TrimSuffix(f[1], "/")
		if (dir == at || strings.HasPrefix(dir, at+"/")) && len(at) >= len(best) {
			best = at
			kind = f[2]
		}
	}
	return kind
}

// loopbackBytes returns how many bytes all programs have sent over loopback, or 0 if that is unknown.
func loopbackBytes() uint64 { return procFile(os.Getpid(), "net/dev")["lo"] }

// fileBytes returns the total size of the files below a directory. It skips files that disappear meanwhile.
func fileBytes(dir string) (sum uint64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			sum += uint64(info.Size())
		}
		return nil
	})
	return sum
}
