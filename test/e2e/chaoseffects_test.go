package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/check"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/chaos/report"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/overlay"
)

// These tests check that the lab knows whether its faults work.

// playScenario runs `chaos run` with a scenario's name or text, and returns its exit status, report and output.
func playScenario(t *testing.T, cmd func(context.Context, ...string) *exec.Cmd, scenario string, flags ...string) (int, report.Summary, string) {
	t.Helper()
	dir := t.TempDir()
	if strings.Contains(scenario, "\n") {
		must(t, os.WriteFile(filepath.Join(dir, "scenario.yaml"), []byte(scenario), 0o600))
		scenario = "scenario.yaml"
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	run := cmd(ctx, append([]string{"chaos", "run", scenario, "--dir", "lab", "--report", "report.json"}, flags...)...)
	run.Dir = dir
	out, _ := run.CombinedOutput() // the status says how it ended
	var s report.Summary
	if b, err := os.ReadFile(filepath.Join(dir, "report.json")); err != nil || json.Unmarshal(b, &s) != nil {
		t.Fatalf("there is no report: %v\n%s", err, out)
	}
	return run.ProcessState.ExitCode(), s, string(out)
}

func exonodeCommand(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, exonode, args...)
}

// sabotaged builds the program with an injector that fails in silence. EXONODE_PLANTED says how: with "all", links have
// no faults, and with "accepted", the connections that other nodes have opened have none.
func sabotaged(t *testing.T) string {
	t.Helper()
	files := make(map[string]string)
	for file, change := range map[string][2]string{
		"path.go":  {"	l := p.Links[d.peer]\n", `	if os.Getenv("EXONODE_PLANTED") == "all" { return Link{} }` + "\n"},
		"peers.go": {"		peer := introduction(r)\n", `	if os.Getenv("EXONODE_PLANTED") == "accepted" { peer = "" }` + "\n"},
	} {
		path, err := filepath.Abs(filepath.Join("../../internal/faults", file))
		must(t, err)
		source, err := os.ReadFile(path)
		must(t, err)
		if strings.Count(string(source), change[0]) != 1 {
			t.Fatalf("%s doesn't have this line once: %s", path, change[0])
		}
		files[path] = strings.NewReplacer(change[0], change[0]+change[1], "import (", `import ("os"`).Replace(string(source))
	}
	dir := t.TempDir()
	changes, err := overlay.Write(dir, files)
	must(t, err)
	program := filepath.Join(dir, "exonode")
	build := exec.CommandContext(t.Context(), "go", "build", "-pgo=off", "-overlay", changes, "-ldflags=-s -w", "-o", program, "../../cmd/exonode")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}

// TestInjectorOff checks that a run fails, for the right reason, if its faults don't work.
func TestInjectorOff(t *testing.T) {
	level.Smoke(t)
	program := sabotaged(t)
	for _, c := range []struct{ bug, scenario, duration string }{
		{"all", "partitions", "9s"},
		{"all", "links", "7s"},
		{"accepted", "links", "7s"},
	} {
		t.Run(c.bug+"/"+c.scenario, func(t *testing.T) {
			t.Parallel()
			status, s, out := playScenario(t, func(ctx context.Context, args ...string) *exec.Cmd {
				cmd := exec.CommandContext(ctx, program, args...)
				cmd.Env = append(os.Environ(), "EXONODE_PLANTED="+c.bug)
				return cmd
			}, c.scenario, "--duration", c.duration, "--nodes", "3", "--seed", "1")
			failed := slices.ContainsFunc(s.Verdicts, func(v history.Verdict) bool { return v.Name == check.Effects && !v.OK })
			if status != 1 || !failed || s.Counts.Contradicted != 1 || s.Counts.Faults != 0 {
				t.Errorf("status %d; want 1, and a contradiction\n%s", status, out)
			}
		})
	}
}

// TestChaosRunVerdicts checks the results that a scenario's faults and expectations decide.
func TestChaosRunVerdicts(t *testing.T) {
	level.Nightly(t, "e2e-limits")
	t.Parallel()
	const start = "nodes: 3\nlength: 4s\nworkload: {pause: 20ms}\nsteps:\n"
	for name, c := range map[string]struct {
		step   string
		status int
		says   string
	}{
		"no quorum":      {`do: "partition n1 n2 n3", expect: no writes`, 0, "· 1 fault ·"},
		"a deaf leader":  {"do: oneway all leader, expect: no writes on leader", 0, "· 1 fault ·"},
		"a wrong belief": {"do: isolate follower, expect: no writes", 1, "expected no writes, but the cluster acknowledged"},
		"no crash":       {"do: crash n1 before-snapshot 1000", 5, "INCONCLUSIVE"},
		"an idle limit":  {"do: throttle all 1000000000", 5, "0 faults (1 without effect)"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if status, _, out := playScenario(t, exonodeCommand, start+"- {at: 0s, "+c.step+"}\n"); status != c.status || !strings.Contains(out, c.says) {
				t.Errorf("status %d; want %d, and %q\n%s", status, c.status, c.says, out)
			}
		})
	}
}

// TestChaosStatusMeasures checks that the status draws what happens on the links, and not what is planned.
func TestChaosStatusMeasures(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	dir := filepath.Join(t.TempDir(), "lab")
	do := func(args ...string) string {
		t.Helper()
		out, err := exonodeCommand(ctx, append([]string{"chaos", "--dir", dir}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	shows := func(texts ...string) { // each call measures anew; do fails once ctx has ended
		t.Helper()
		for shown := ""; slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(shown, text) }); {
			shown = do("status")
		}
	}
	do("up", "-n", "2")
	t.Cleanup(func() { _ = exec.Command(exonode, "chaos", "down", "--dir", dir).Run() })
	s, err := chaos.Attach(dir).Status(ctx)
	must(t, err)
	replacePlan := func(node int, plan string) {
		req, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://"+s.Nodes[node].Chaos+"/plan", strings.NewReader(plan))
		must(t, err)
		resp, err := http.DefaultClient.Do(req)
		must(t, err)
		resp.Body.Close()
	}

	do("disk", "n1", "emfile")
	shows("measured: n1 failed to open a file")
	do("heal")
	do("oneway", "n1", "n2")
	do("hang-connects", "n2")
	shows("n1       x\n", "n2   ·    \n", "measured: none of", "measured: a connection to n2 didn't open")
	replacePlan(0, "{}")
	shows("n1       ·\n", "CONTRADICTED: a probe from n1 reached n2")
	do("heal")
	shows("Nothing is wrong")
	replacePlan(1, `{"links":{"n1":{"cut":true}}}`)
	shows("n2   x    \n", "no probe from n2 reaches n1")
}

// allMeasured has each kind of fault that is measured, some at the same time and some beside restarts.
const allMeasured = `
nodes: 3
length: 16s
workload: {pause: 10ms}
steps:
- {at: 0s, do: slow all 20ms 10ms, for: 6s}
- {at: 1s, do: slow any 60ms, for: 2s}
- {at: 1s, do: clock any 10s, for: 2s}
- {at: 2s, do: throttle any 30000, for: 4s}
- {at: 3s, do: slow app any 100ms, for: 2s}
- {at: 4s, do: pause any, for: 3s}
- {at: 5s, do: partition minority majority, for: 4s}
- {at: 6s, do: throttle app any 20000, for: 2s}
- {at: 8s, do: kill any, for: 2s}
- {at: 9s, do: oneway any all, for: 3s}
- {at: 9s, do: partition app any, for: 2s}
- {at: 11s, do: drop all 20%, for: 3s}
- {at: 12s, do: reorder all 50%, for: 3s}
- {at: 13s, do: reset app any, for: 1s}
- {at: 14s, do: hang-connects any, for: 1s}
`

// TestChaosBesideBusyLoops checks that a busy machine causes no contradiction. It may well fail a run's other checks.
func TestChaosBesideBusyLoops(t *testing.T) {
	level.Nightly(t, "chaos-busy")
	for range 4 {
		loop := exec.CommandContext(t.Context(), "sh", "-c", fmt.Sprintf("while kill -0 %d; do :; done", os.Getpid()))
		must(t, loop.Start())
		t.Cleanup(func() { _ = loop.Wait() }) // the end of the test has killed it
	}
	for seed := 1; seed <= 20; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			scenario := cmp.Or(map[int]string{1: "partitions", 2: "links"}[seed%10], allMeasured)
			status, s, out := playScenario(t, exonodeCommand, scenario, "--seed", strconv.Itoa(seed))
			t.Logf("status %d, %d faults, %d without effect", status, s.Counts.Faults, s.Counts.NoEffect)
			if s.Counts.Contradicted > 0 || s.Counts.Faults < 5 {
				t.Errorf("want at least five effective faults, and no contradiction\n%s", out)
			}
		})
	}
}
