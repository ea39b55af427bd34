package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/test/kit/level"
)

// TestChaosTest checks the verdict of `exonode chaos test` for each way in which a program can end.
// TestChaosTestFindsBugs has the programs that retry.
func TestChaosTest(t *testing.T) {
	level.Nightly(t, "e2e-limits")
	t.Parallel()
	const (
		submit  = `"$0" submit --kind order.placed --data {}`
		order   = submit + " --id order-1"
		forever = "; exec tail -f /dev/null"
		// The first run waits to be killed, with a child. Both runs read the first line of their input.
		twoRuns = `read id; test -e ran || { touch ran; ` + submit + ` --id "$id"; tail -f /dev/null; }; ` + submit + ` --id "$id"`
	)
	scenario := func(text string) string {
		path := filepath.Join(t.TempDir(), "scenario.yaml")
		must(t, os.WriteFile(path, []byte("nodes: 1\n"+text), 0o600))
		return "--scenario " + path
	}
	short := scenario("length: 1s\nsteps:\n- {at: 0s, do: lose-answers all}\n")
	slow := scenario("length: 1s\nsteps:\n- {at: 0s, do: slow app n1 1ms}\n") // loses no answer by itself
	late := scenario("length: 1h\nsteps:\n- {at: 0s, do: slow app n1 1ms}\n- {at: 59m, do: lose-answers all}\n")
	long := scenario("length: 1h\nsteps:\n- {at: 0s, do: lose-answers all}\n- {at: 59m, do: refuse all 503}\n")
	kills := scenario("length: 1m\nsteps:\n- {at: 0s, do: lose-answers all}\n- {at: 1s, do: kill app, for: 100ms}\n")
	for name, c := range map[string]struct {
		flags, script  string
		status         int
		ending, reason string
	}{
		"passes":            {short, submit + "; " + submit, 0, "exited", ""},
		"repeats":           {short + " --unique", submit + "; " + submit, 1, "exited", "--unique forbids"},
		"fails":             {short, submit + "; exit 7", 1, "exited", "The program failed (exit status 7)"},
		"submits nothing":   {short, "true", 5, "exited", "submitted no valid event"},
		"hangs at once":     {short + " --wait 100ms", "true" + forever, 5, "silent", "without an event"},
		"never ends":        {short + " --wait 5s", submit + forever, 1, "overdue", "still running"},
		"always retries":    {slow, submit, 0, "exited", ""},
		"repeats slowly":    {slow, submit + "; " + submit, 0, "exited", ""},
		"never retries":     {late, submit, 5, "exited", "No answer was lost"},
		"is a service":      {short + " --stop", submit + forever, 0, "stopped", ""},
		"ends too early":    {long, submit, 5, "exited", "must meet more than half"},
		"sends its IDs":     {short + " --expect ids", order + "; echo order-1 >ids", 0, "exited", ""},
		"omits an ID":       {short + " --expect ids", order + "; echo order-2 >ids", 1, "exited", "lacks 1 of the 1 ID in ids"},
		"lists no ID":       {short + " --expect ids", order + "; echo >ids", 1, "exited", "ids has no IDs"},
		"writes no list":    {short + " --expect ids", order, 1, "exited", "no such file"},
		"may not be killed": {kills, order, 0, "exited", ""},
		"is killed":         {kills + " --restart --unique", twoRuns, 0, "exited", ""},
		"fails after that":  {kills + " --restart", twoRuns + "; exit 7", 1, "exited", "exit status 7"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runChaosTest(t, strings.Fields(c.flags), "sh", "-c", c.script, exonode).check(t, c.status, c.ending, c.reason)
		})
	}
}

// appVerdict is the result of `exonode chaos test`.
type appVerdict struct {
	Reasons []string
	Program struct {
		Ending   string
		Restarts int
	}
	status int
	output string
}

// runChaosTest tests a program in an empty directory. The program's input is a file with two IDs.
func runChaosTest(t *testing.T, flags []string, program ...string) *appVerdict {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, exonode, slices.Concat([]string{"chaos", "test", "-o", "json"}, flags, []string{"--"}, program)...)
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
	path := filepath.Join(t.TempDir(), "input")
	must(t, os.WriteFile(path, []byte("first\nsecond\n"), 0o600))
	input, err := os.Open(path)
	must(t, err)
	defer input.Close()
	cmd.Stdin = input
	// The program and its children share this pipe, so Output also shows that they have ended.
	var progress bytes.Buffer
	cmd.Stderr = &progress
	out, err := cmd.Output()
	v := &appVerdict{status: cmd.ProcessState.ExitCode(), output: progress.String() + string(out)}
	if json.Unmarshal(out, v) != nil {
		t.Fatalf("no verdict: %v\n%s", err, v.output)
	}
	return v
}

func (v *appVerdict) check(t *testing.T, status int, ending, reason string) {
	t.Helper()
	if v.status != status || v.Program.Ending != ending || !strings.Contains(strings.Join(v.Reasons, " "), reason) {
		t.Errorf("the status is %d; want status %d, ending %s and the reason %q\n%s", v.status, status, ending, reason, v.output)
	}
}
