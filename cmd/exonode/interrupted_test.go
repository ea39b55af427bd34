package main

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/internal/files/outfile"
)

// signalled starts the line that a process prints before it signals itself.
const signalled = "signalled at step "

// With SIGNAL_AT="SIGNAL N", the program sends itself a signal at the Nth step that it reaches.
func init() {
	var sig syscall.Signal
	var left int
	if _, err := fmt.Sscan(os.Getenv("SIGNAL_AT"), &sig, &left); err != nil {
		return
	}
	os.Unsetenv("SIGNAL_AT") // not for its children
	outfile.Reached = func(step string) {
		if left--; left != 0 {
			return
		}
		fmt.Fprintln(os.Stderr, signalled+step)
		delivered := make(chan os.Signal, 1)
		signal.Notify(delivered, sig)
		_ = syscall.Kill(os.Getpid(), sig)
		<-delivered
	}
}

// trial is a copy of a script's directory "before", with a temporary directory of its own.
type trial struct {
	ts  *testscript.TestScript
	dir string
}

func newTrial(ts *testscript.TestScript) trial {
	t := trial{ts, ts.MkAbs("trial")}
	ts.Check(os.RemoveAll(t.dir))
	ts.Check(os.MkdirAll(ts.MkAbs("before/tmp"), 0o700))
	ts.Check(exec.Command("cp", "-a", ts.MkAbs("before"), t.dir).Run())
	return t
}

// run runs a shell command. If step isn't 0, the program gets a signal there.
func (t trial) run(line string, sig syscall.Signal, step int) (string, error) {
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir, cmd.Env = t.dir, []string{"TMPDIR=" + filepath.Join(t.dir, "tmp"), fmt.Sprintf("SIGNAL_AT=%d %d", sig, step)}
	for _, name := range []string{"PATH", "HOME", "WORK", "EXONODE_ADDR", "EXONODE_TOKEN_FILE"} {
		cmd.Env = append(cmd.Env, name+"="+t.ts.Getenv(name))
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// unfinished returns the temporary files and journals.
func (t trial) unfinished() (paths []string) {
	t.ts.Check(filepath.WalkDir(t.dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && (strings.HasPrefix(e.Name(), ".ex") || filepath.Base(filepath.Dir(path)) == "tmp" && !strings.HasPrefix(e.Name(), "exonode-labs-")) {
			paths = append(paths, path)
		}
		return err
	}))
	return paths
}

// kills implements `kills RESULT CHECK COMMAND`. It sends the command each signal at each of its steps, and runs it
// again. Whenever the file RESULT exists, the shell command CHECK must succeed. The second run must leave nothing
// behind. It must succeed, unless it refuses to replace a complete result.
func kills(ts *testscript.TestScript, _ bool, args []string) {
	result, check, line := args[0], args[1], args[2]
	for _, sig := range []syscall.Signal{syscall.SIGKILL, syscall.SIGINT, syscall.SIGTERM} {
		for step := 1; ; step++ {
			t := newTrial(ts)
			first, err := t.run(line, sig, step)
			if !strings.Contains(first, signalled) {
				if err != nil || step == 1 {
					ts.Fatalf("%d steps, %v:\n%s", step-1, err, first)
				}
				ts.Logf("%v at %d steps", sig, step-1)
				break
			}
			fail := func(problem string, detail any) {
				ts.Fatalf("%v at step %d: %s: %v\nthe first run printed:\n%s", sig, step, problem, detail, first)
			}
			_, missing := os.Stat(filepath.Join(t.dir, result))
			if missing == nil {
				if out, err := t.run(check, 0, 0); err != nil {
					fail("the result is incomplete", out)
				}
			}
			if left := t.unfinished(); sig != syscall.SIGKILL && len(left) > 0 && !strings.Contains(first, "repeat the command") && !strings.Contains(line, "--tiles") {
				fail("the command did not clean up", left)
			}
			if sig != syscall.SIGKILL && err == nil && missing == nil {
				continue // it has finished
			}
			out, err := t.run(line, 0, 0)
			if err != nil && !regexp.MustCompile(`exists already|is not empty`).MatchString(out) { // the check decides whether that is right
				fail("the next run fails", out)
			}
			if out, err := t.run(check, 0, 0); err != nil {
				fail("the next run's result is wrong", out)
			}
			if left := t.unfinished(); len(left) > 0 {
				fail("the next run leaves files behind", left)
			}
		}
	}
}

// killOnce implements `killonce COMMAND`, for commands that take long. It kills the command at its first step, and
// interrupts the next run there. Nothing may be left then.
func killOnce(ts *testscript.TestScript, _ bool, args []string) {
	t := newTrial(ts)
	killed, _ := t.run(args[0], syscall.SIGKILL, 1)
	if len(t.unfinished()) == 0 {
		ts.Fatalf("the killed run left nothing to remove:\n%s", killed)
	}
	next, _ := t.run(args[0], syscall.SIGINT, 1)
	if len(t.unfinished()) > 0 {
		ts.Fatalf("the next run leaves %v:\n%s", t.unfinished(), next)
	}
}

// TestEveryOutputIsKilled checks that interrupted.txtar tries each flag that names a file to write.
func TestEveryOutputIsKilled(t *testing.T) {
	script, err := os.ReadFile("testdata/e2e/interrupted.txtar")
	if err != nil {
		t.Fatal(err)
	}
	// These need other programs. They write with the same functions as the others: see TestFilesComeFromOutfile.
	elsewhere := []string{"exonode login --out", "exonode audit code --sarif", "exonode audit run --sarif", "exonode audit --sarif"}
	found := 0
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Hidden || !slices.Contains([]string{"out", "series", "tiles", "credentials", "report", "sarif"}, f.Name) && !strings.HasPrefix(f.Usage, "output `file`") {
				return
			}
			found++
			name := cmd.CommandPath() + " --" + f.Name
			tried := regexp.MustCompile(`(?m)^kill.*(?:'|; )` + cmd.CommandPath() + ` [^']*--` + f.Name + ` [^']*'$`)
			if !tried.Match(script) && !slices.Contains(elsewhere, name) {
				t.Errorf("interrupted.txtar doesn't kill %s", name)
			}
		})
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(newApp(nil, io.Discard, io.Discard).Root())
	if found < 15 {
		t.Errorf("found only %d flags", found)
	}
}
