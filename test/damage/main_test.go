//go:build linux

//level:nightly

package damage

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/exonode/exonode/test/kit/processes"
)

var (
	trials    = flag.Int("trials", 0, "number of trials of TestMatrix")
	seed      = flag.Uint64("seed", 1, "seed of the trials")
	parallel  = flag.Int("parallel-trials", 16, "number of trials that run at once; they mostly wait")
	entries   = flag.Int("entries", 0, fmt.Sprintf("number of events in a template (default %d); enables TestRemedies", defaultEntries))
	templates = flag.String("templates", "", "`directory` that keeps the templates for later runs with the same -entries")
	keep      = flag.String("keep", "", "`directory` that keeps the files and logs of failed trials")
	jobFile   = flag.String("job", "", "`file` with the job of a child process")
)

// defaultEntries fills one section of the search index, with the template's other entries.
const defaultEntries = 4000

// scratch is a directory that lasts as long as the run.
var scratch string

func TestMain(m *testing.M) {
	var err error
	if scratch, err = os.MkdirTemp("", "exonode-damage-"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(scratch)
	// All tests and their subtests fit at once, unless -parallel says otherwise. -parallel-trials limits the trials.
	_ = flag.Set("test.parallel", "4")
	m.Run()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func needTrials(t *testing.T) {
	if *trials == 0 {
		t.Skip("it runs clusters of processes: set -trials, or run make damage")
	}
}

// job is the work of a child process: a family of templates, a trial, or a release.
type job struct {
	Binary string
	// Dir is the cluster's directory.
	Dir     string
	Family  *family
	Trial   *trial
	Release *release
}

// run runs the job in a child process with its own network. It returns the CPU time of the child and its
// nodes. The error contains the child's output.
func (j job) run() (cpu time.Duration, err error) {
	if j.Binary, err = processes.Locate(); err != nil {
		return 0, err
	}
	file := filepath.Join(j.Dir, "job.json")
	if err := writeJSON(file, j); err != nil {
		return 0, err
	}
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	cmd := exec.Command(self, "-test.run=^TestJob$", "-test.timeout=20m", "-job="+file)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	a := cmd.SysProcAttr
	if os.Geteuid() != 0 {
		a.Cloneflags |= syscall.CLONE_NEWUSER
		a.UidMappings = []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}}
		a.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}}
	}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		return 0, fmt.Errorf("start a process in a network namespace, which needs root or user namespaces: %w", err)
	}
	if err != nil {
		err = fmt.Errorf("%w\n%s", err, out)
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), err
}

// TestJob is the child process.
func TestJob(t *testing.T) {
	if *jobFile == "" {
		t.Skip("the other tests run it in child processes")
	}
	var j job
	must(t, readJSON(*jobFile, &j))
	must(t, enableLoopback())
	switch {
	case j.Family != nil:
		j.Family.build(t, j)
	case j.Trial != nil:
		j.Trial.run(t, j)
	default:
		j.Release.run(t, j)
	}
}

// enableLoopback brings up the only interface of a new network namespace.
func enableLoopback() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP | unix.IFF_LOOPBACK | unix.IFF_RUNNING)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, request)
}

func writeJSON(path string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return os.WriteFile(path, b, 0o600)
}

func readJSON(path string, v any) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(b, v)
}
