package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/level"
)

// TestChaosUp checks that a lab owns its directory from the start until its processes have ended.
func TestChaosUp(t *testing.T) {
	level.Nightly(t, "e2e-limits")
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "lab")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	// up returns once a lab is starting. end waits for the command, and returns the rest of its
	// output.
	up := func(nodes string) (cmd *exec.Cmd, end func() (string, error)) {
		cmd = exec.CommandContext(ctx, exonode, "chaos", "up", "-n", nodes, "--dir", dir)
		pipe, err := cmd.StderrPipe()
		must(t, err)
		must(t, cmd.Start())
		says := bufio.NewReader(pipe)
		if line, err := says.ReadString('\n'); !strings.HasPrefix(line, "starting "+nodes+" node") {
			t.Fatalf("%q, %v", line, err)
		}
		return cmd, func() (string, error) {
			rest, _ := io.ReadAll(says) // only the command's exit matters
			return string(rest), cmd.Wait()
		}
	}
	_, end := up("1")
	t.Cleanup(func() { _ = exec.Command(exonode, "chaos", "down", "--dir", dir).Run() }) // in case the test fails half way
	second, err := exec.CommandContext(ctx, exonode, "chaos", "up", "-n", "1", "--dir", dir).CombinedOutput()
	if err == nil || !strings.Contains(string(second), "(data_in_use)") {
		t.Errorf("a second lab beside one that is starting: %v\n%s", err, second)
	}
	if text, err := end(); err != nil {
		t.Fatalf("the first one: %v\n%s", err, text)
	}
	lab1 := func(args ...string) (string, error) {
		out, err := exec.CommandContext(ctx, exonode, append([]string{"chaos", "--dir", dir}, args...)...).CombinedOutput()
		return string(out), err
	}
	// heal and status report a node that can't start.
	if out, err := lab1("kill", "n1"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	format := filepath.Join(dir, "n1", "FORMAT")
	was, err := os.ReadFile(format)
	must(t, err)
	// A node repairs a damaged FORMAT, but refuses one from a newer version.
	must(t, os.WriteFile(format, []byte("exonode-data/1000\n"), 0o600))
	if out, err := lab1("heal"); err == nil || !strings.Contains(out, "n1 does not answer; ") {
		t.Errorf("healed with a node that can't start: %v\n%s", err, out)
	}
	if out, err := lab1("status"); err != nil || !strings.Contains(out, "Wrong:\n  n1 does not answer; ") {
		t.Errorf("status of a node that can't start: %v\n%s", err, out)
	}
	must(t, os.WriteFile(format, was, 0o600))
	if out, err := lab1("heal"); err != nil {
		t.Errorf("healed: %v\n%s", err, out)
	}
	if out, err := lab1("down"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	// The directory is free again at once, even after an interrupt.
	cmd, end := up("5") // one node could be ready before the signal arrives
	must(t, cmd.Process.Signal(os.Interrupt))
	if text, err := end(); err == nil || !strings.Contains(text, "(interrupted)") {
		t.Errorf("interrupted: %v\n%s", err, text)
	}
	if lab.Claimed(dir) {
		t.Error("what was interrupted still runs")
	}
}

// TestChaosRunFails checks that a failed run prints the command to repeat it. A failed or
// interrupted run keeps its nodes' data and logs.
func TestChaosRunFails(t *testing.T) {
	t.Parallel()
	work := t.TempDir()
	must(t, os.WriteFile(filepath.Join(work, "b 4.yaml"), []byte("nodes: 1\nlength: 1s\nlimits: {overall: {rate: 1000000000}}\n"), 0o600))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	run := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, exonode, append([]string{"chaos", "run", "b 4.yaml", "--environment", "production", "--seed", "5"}, args...)...)
		cmd.Dir, cmd.Env = work, append(os.Environ(), "TMPDIR="+work)
		return cmd
	}
	out, err := run().CombinedOutput()
	if again := "`exonode chaos run 'b 4.yaml' --seed 5 --duration 1s --nodes 1 --environment production`"; err == nil || !strings.Contains(string(out), again) {
		t.Errorf("want %s: %v\n%s", again, err, out)
	}
	logs, err := filepath.Glob(filepath.Join(work, "exonode-chaos-run-*", "n1.log"))
	if err != nil || len(logs) != 1 || !strings.Contains(string(out), filepath.Dir(logs[0])+" has the data and the logs") {
		t.Errorf("logs: %v, %v\n%s", logs, err, out)
	}

	cmd := run("--dir", "kept", "--duration", "1h") // only the interrupt ends it
	pipe, err := cmd.StderrPipe()
	must(t, err)
	must(t, cmd.Start())
	said := ""
	for lines := bufio.NewScanner(pipe); lines.Scan(); said += lines.Text() + "\n" {
		if strings.Contains(lines.Text(), "started 1 node in kept") {
			must(t, cmd.Process.Signal(os.Interrupt))
		}
	}
	if err := cmd.Wait(); err == nil || !strings.Contains(said, "kept has the data and the logs") || !strings.Contains(said, "(interrupted)") {
		t.Errorf("interrupted: %v\n%s", err, said)
	}
	if _, err := os.Stat(filepath.Join(work, "kept", "n1.log")); err != nil {
		t.Error(err)
	}
}

// TestChaosExample runs the example scenario of docs/chaos/write-a-scenario.md, shortened.
func TestChaosExample(t *testing.T) {
	level.Nightly(t, "e2e-limits")
	t.Parallel()
	doc, err := os.ReadFile("../../docs/chaos/write-a-scenario.md")
	must(t, err)
	_, example, found := strings.Cut(string(doc), "\n```yaml\n")
	example, _, ended := strings.Cut(example, "\n```\n")
	if !found || !ended {
		t.Fatal("docs/chaos/write-a-scenario.md has no example")
	}
	work := t.TempDir()
	must(t, os.WriteFile(filepath.Join(work, "example.yaml"), []byte(example), 0o600))
	cmd := exec.CommandContext(t.Context(), exonode, "chaos", "run", "example.yaml", "--duration", "15s", "--seed", "1")
	cmd.Dir = work
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestChaosRunAhead checks that events become final again after the clock of a single node was
// briefly ahead.
func TestChaosRunAhead(t *testing.T) {
	level.Nightly(t, "e2e-limits")
	t.Parallel()
	work := t.TempDir()
	must(t, os.WriteFile(filepath.Join(work, "ahead.yaml"), []byte("nodes: 1\nlength: 2s\nsteps:\n- {at: 0s, do: clock n1 +30m}\n"), 0o600))
	cmd := exec.CommandContext(t.Context(), exonode, "chaos", "run", "ahead.yaml", "--seed", "1")
	cmd.Dir = work
	out, err := cmd.Output()
	if err != nil || strings.Contains(string(out), "did not wait for a checkpoint") {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestChaosAgainst runs the lab's workload and checks against a cluster that it didn't start and
// that already has entries. The verdict must note which nodes were not compared.
func TestChaosAgainst(t *testing.T) {
	level.Nightly(t, "e2e-limits")
	t.Parallel()
	c := startCluster(t, lab.Config{})
	c.pump("past", 100, 100)
	c.against(0, c.Addrs())
	c.against(0, c.Addrs()[:1])
}

// TestChaosAgainstPrincipals does the same with a cluster that authenticates callers, as an
// operator who can't approve. A node that is named twice counts once. A caller who lacks a role
// must write nothing.
func TestChaosAgainstPrincipals(t *testing.T) {
	level.Nightly(t, "e2e-limits")
	t.Parallel()
	c := newCluster(t, lab.Config{Principals: true, Environment: "production", Args: []string{"--without-token", ""}})
	must(t, c.StartAll(c.ctx))
	token := func(who string) string { return filepath.Join(c.Credentials(), who+".token") }
	if told := c.against(2, c.Addrs(), "--token-file", token("submitter")); !strings.Contains(told, "submitter lacks auditor") {
		t.Errorf("a submitter is told\n%s", told)
	}
	if told := c.against(0, append(c.Addrs(), c.Addrs()[0]), "--token-file", token("operator")); !strings.Contains(told, "are the same node") {
		t.Errorf("an operator is told\n%s", told)
	}
}

// against runs the lab against the cluster, and returns its progress messages. If the wanted status
// is 0, each of the three nodes must be compared, or noted as not compared.
func (c *cluster) against(status int, addrs []string, flags ...string) string {
	t := c.t
	t.Helper()
	args := append([]string{"chaos", "run", "calm", "--against", "--addr", strings.Join(addrs, ","), "--duration", "1s", "--seed", "1", "-o", "json"}, flags...)
	cmd := exec.CommandContext(c.ctx, exonode, args...)
	cmd.Dir = t.TempDir()
	var progress strings.Builder
	cmd.Stderr = &progress
	out, err := cmd.Output()
	if cmd.ProcessState.ExitCode() != status {
		t.Fatalf("%v, want status %d\n%s\n%s", err, status, progress.String(), out)
	}
	if status != 0 {
		return progress.String()
	}
	var verdicts []history.Verdict
	must(t, json.Unmarshal(out, &verdicts))
	if len(verdicts) == 0 {
		t.Error("nothing was checked")
	}
	for _, v := range verdicts {
		left := strings.Count(strings.Join(v.Notes, "\n"), "was not compared")
		if want := max(0, 3-len(addrs)); v.Name == "replicas" && (v.Checked != 3-want || left != want) {
			t.Errorf("%d nodes were compared, and %d noted as left out: %q", v.Checked, left, v.Notes)
		}
	}
	want := " leads in term "
	if len(addrs) < 3 {
		want = "was not compared"
	}
	page, err := os.ReadFile(filepath.Join(cmd.Dir, "chaos-report.html"))
	if err != nil || !strings.Contains(string(page), want) {
		t.Errorf("the report does not say %q: %v", want, err)
	}
	return progress.String()
}

// TestDevIsALab checks that commands find a dev cluster with tokens and TLS, whatever its directory
// is called. The cluster must continue after it was stopped with faults and without one member.
func TestDevIsALab(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	dir := filepath.Join(t.TempDir(), "it's $(false) "+strings.Repeat("x", 100))
	env := append(os.Environ(), "TMPDIR="+t.TempDir(), "EXONODE_TOKEN=other", "EXONODE_TIMEOUT=1m", "PATH="+filepath.Dir(exonode)+":"+os.Getenv("PATH"))
	dev := func() (shown string, stop func()) {
		cmd := exec.CommandContext(ctx, exonode, "dev", "--data-dir", dir, "--nodes", "3", "--environment", "development", "--tls", "--principals")
		pipe, err := cmd.StdoutPipe()
		must(t, err)
		cmd.Env, cmd.Stderr = env, cmd.Stdout
		must(t, cmd.Start())
		for lines := bufio.NewScanner(pipe); !strings.Contains(shown, "Ctrl-C"); shown += lines.Text() + "\n" {
			if !lines.Scan() {
				t.Fatalf("dev ended: %v\n%s", cmd.Wait(), shown)
			}
		}
		return shown, func() {
			must(t, cmd.Process.Signal(os.Interrupt))
			must(t, cmd.Wait())
		}
	}
	sh := openShell(ctx, t, env)
	expect := func(command, want string) {
		t.Helper()
		if shown := sh.run(command); !strings.Contains(shown, want) {
			t.Fatalf("%s: want %q in\n%s", command, want, shown)
		}
	}
	const submit = "exonode submit --kind order.place --data '{}'"
	shown, stop := dev()
	if token := sh.run(`eval "$(exonode chaos env)"; cat "$EXONODE_TOKEN_FILE"`); !strings.Contains(shown, "/ui/#token="+token) {
		t.Errorf("the console's URL lacks the token:\n%s", shown)
	}
	expect("! EXONODE_TOKEN_FILE= "+submit, "token")
	expect("exonode chaos isolate app --for 1s && "+submit, "entry")
	expect("! exonode chaos down", "only a cluster of `exonode dev` is running")
	expect("exonode chaos remove n1", "n1 was removed")
	expect("exonode chaos isolate n2", "n2 cut from the others")
	stop()

	_, stop = dev()
	expect(`eval "$(exonode chaos env)"; `+submit, "entry")
	expect("exonode chaos status", "Nothing is wrong")
	stop()
}
