//level:full
//race:never

package planted

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/check"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/test/kit/overlay"
)

// What each bug is looked for in: as little as shows it, so that many runs go side by side.
const (
	calm = `
title: Nothing goes wrong but what is planted
nodes: 3
workload: {writers: 12, readers: 6, watches: 1, pause: 10ms}
`
	transfers = `
title: Leadership goes from node to node
nodes: 3
workload: {writers: 12, readers: 6, watches: 1, pause: 10ms}
steps:
- {at: 0s, every: 500ms, do: transfer follower}
limits:
  overall: {silence: 10s}
`
)

// scenarios are those of the bugs that need more than a calm cluster.
var scenarios = map[string]string{"stall": transfers}

// A run is as short as mostly shows a bug; where too little was done, by a machine that is
// busy with others, a longer one follows.
const (
	shortest = 2 * time.Second
	longest  = 18 * time.Second
)

// limit is for one run: a cluster that does not come back is waited for.
const limit = 5 * time.Minute

var (
	bugs = flag.String("bugs", "", "planted `bugs`, separated by commas; all is all of them")
	keep = flag.String("overlay", "", "absolute `directory` in which TestOverlay keeps overlay.json")
)

// The text of each bug occurs exactly once in today's code.
func TestOverlay(t *testing.T) { writeOverlay(t, cmp.Or(*keep, t.TempDir())) }

func writeOverlay(t *testing.T, dir string) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	files, err := Files(root)
	if err != nil {
		t.Fatal(err)
	}
	file, err := overlay.Write(dir, files)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// Every bug has checkers that must catch it, and every checker has a bug.
func TestCheckers(t *testing.T) {
	var got, want []string
	for name, bug := range Bugs {
		if len(bug.Checkers) == 0 && !bug.Forks && !bug.Busy {
			t.Errorf("no checker must catch %s", name)
		}
		got = append(got, bug.Checkers...)
	}
	for _, v := range check.All(new(history.History), nil, check.Limits{}) {
		want = append(want, v.Name)
	}
	slices.Sort(got)
	slices.Sort(want)
	if got = slices.Compact(got); !slices.Equal(got, want) {
		t.Errorf("the bugs name the checkers %q, want %q", got, want)
	}
}

// TestPlanted has the lab find each planted bug by the checkers that are there for it. The
// same binary, without a bug, is well by the same scenarios.
func TestPlanted(t *testing.T) {
	var names []string
	switch *bugs {
	case "":
		t.Skip("it takes a while: `.ci/nightly planted` runs it")
	case "all":
		names = slices.Sorted(maps.Keys(Bugs))
		names = slices.DeleteFunc(names, func(name string) bool { return Bugs[name].Forks || Bugs[name].Busy })
	default:
		names = strings.Split(*bugs, ",")
	}
	binary := build(t)
	well := map[string]bool{}
	for _, bug := range names {
		if _, ok := Bugs[bug]; !ok {
			t.Fatalf("no bug is named %q", bug)
		}
		well[cmp.Or(scenarios[bug], calm)] = true
	}
	for scenario := range well {
		t.Run("none", func(t *testing.T) {
			t.Parallel()
			for name, ok := range play(t, binary, "", scenario, shortest) {
				if !ok {
					t.Errorf("%s fails", name)
				}
			}
		})
	}
	for _, bug := range names {
		t.Run(bug, func(t *testing.T) {
			t.Parallel()
			missing := slices.Clone(Bugs[bug].Checkers)
			for length := shortest; len(missing) > 0 && length <= longest; length *= 3 {
				verdicts := play(t, binary, bug, cmp.Or(scenarios[bug], calm), length)
				missing = slices.DeleteFunc(missing, func(name string) bool { ok, there := verdicts[name]; return there && !ok })
			}
			if len(missing) > 0 {
				t.Errorf("not caught by %s", missing)
			}
		})
	}
}

// build builds the program with all bugs in it.
func build(t *testing.T) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "exonode")
	cmd := exec.CommandContext(t.Context(), "go", "build", "-overlay", writeOverlay(t, t.TempDir()), "-ldflags=-s -w", "-o", binary, "github.com/exonode/exonode/cmd/exonode")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	return binary
}

// play runs a scenario with a bug, or "" for none, and returns which checkers were
// content. The program must exit with status 1 if any checker failed, and otherwise with 0.
func play(t *testing.T, binary, bug, scenario string, length time.Duration) map[string]bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "scenario.yaml"), []byte(scenario), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(ctx, binary, "chaos", "run", "scenario.yaml", "--duration", length.String(), "--seed", "1", "-o", "json")
	// The token is for another cluster, as it may be where somebody runs the lab.
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "EXONODE_PLANTED="+bug, "EXONODE_TOKEN=exo_another_cluster")
	out, err := cmd.Output()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	var verdicts []struct {
		Name     string   `json:"name"`
		OK       bool     `json:"ok"`
		Evidence []string `json:"evidence"`
	}
	if err := json.Unmarshal(out, &verdicts); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	held, want := make(map[string]bool), 0
	for _, v := range verdicts {
		if !v.OK {
			want = 1
		}
		held[v.Name] = v.OK
		if len(v.Evidence) > 0 {
			t.Logf("%s fails: %s", v.Name, v.Evidence[0])
		}
	}
	if got := cmd.ProcessState.ExitCode(); got != want {
		t.Errorf("exit status %d, want %d", got, want)
		if exit != nil {
			t.Logf("%s", exit.Stderr)
		}
	}
	return held
}
