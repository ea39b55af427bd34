package signin

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"
)

// process is a program that runs beside the test.
type process struct {
	t   *testing.T
	cmd *exec.Cmd
	log string
}

// background starts a command. If the test fails, it shows the command's output.
func background(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	defer log.Close()
	cmd.Stdout = log
	cmd.Stderr = log
	check(t, cmd.Start())
	p := &process{t, cmd, log.Name()}
	t.Cleanup(func() {
		_ = cmd.Wait() // the test's context has killed it, unless it has ended before
		if t.Failed() {
			t.Logf("%v:\n%s", cmd.Args, p.output())
		}
	})
	return p
}

func (p *process) output() string {
	b, err := os.ReadFile(p.log)
	check(p.t, err)
	return string(b)
}

func (p *process) count(pattern string) int {
	return len(regexp.MustCompile(pattern).FindAllString(p.output(), -1))
}

// await waits until the output has n matches of a pattern. Each further match may take a minute.
func (p *process) await(n int, pattern string) {
	p.t.Helper()
	for have := p.count(pattern); have < n; have = p.count(pattern) {
		until(p.t, pattern, func() bool { return p.count(pattern) > have })
	}
}

// stop sends SIGTERM, and expects the exit status 0.
func (p *process) stop() {
	p.t.Helper()
	check(p.t, p.cmd.Process.Signal(syscall.SIGTERM))
	check(p.t, p.cmd.Wait())
}

// until waits for a condition, for at most a minute.
func until(t *testing.T, what string, done func() bool) {
	t.Helper()
	limit := time.After(time.Minute)
	tick := time.Tick(100 * time.Millisecond)
	for !done() {
		select {
		case <-tick:
		case <-limit:
			t.Fatalf("gave up waiting for %q", what)
		}
	}
}

// project replaces the file "token" in a directory as the kubelet does: it swaps the link ..data, through which the
// file's own link leads.
func project(t *testing.T, dir, content string) {
	t.Helper()
	check(t, os.MkdirAll(dir, 0o700))
	version, err := os.MkdirTemp(dir, "..")
	check(t, err)
	check(t, os.WriteFile(filepath.Join(version, "token"), []byte(content), 0o600))
	check(t, os.Symlink(filepath.Base(version), filepath.Join(dir, "..data_tmp")))
	check(t, os.Rename(filepath.Join(dir, "..data_tmp"), filepath.Join(dir, "..data")))
	if err := os.Symlink("..data/token", filepath.Join(dir, "token")); !os.IsExist(err) {
		check(t, err)
	}
}
