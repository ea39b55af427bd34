package sim

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/exonode/exonode/test/kit/replay"
)

// This file runs a seed in a process of its own. Its history then doesn't depend on other seeds, and a panic ends only it.

var (
	repeats   = flag.Int("runs", 1, "how often to run each seed; all runs must have the same timeline")
	timelines = flag.String("timelines", os.TempDir(), "`directory` for the timelines of failed seeds, and of a single seed")
	apart     = flag.String("apart", "", "make target of the simulation whose seed this process runs for its parent")
)

// A seed's process leaves these files in its working directory.
const (
	resultFile   = "result.json"
	timelineFile = "timeline.log"
)

// TestSeedApart is the main function of a seed's process.
func TestSeedApart(t *testing.T) {
	if *apart == "" {
		t.Skip("only runApart starts it")
	}
	seed, _, _ := seedRange()
	defer watchSeed(seed).Stop()
	cryptotest.SetGlobalRandom(t, seed)
	file, err := os.Create(timelineFile)
	must(err)
	defer file.Close()
	recordTimeline(file)

	all := []simulation{
		seededFaults(flagConfig()), busyCluster(), lostDisks(), copiesOfNodes(), copiesOfClusters(), archiveMistakes(), erasableNames(), distantStandby(),
		protectedOperations(),
	}
	for _, s := range all {
		if s.target == *apart {
			result, _ := json.Marshal(s.run(t, seed)) // strings and numbers always encode
			must(os.WriteFile(resultFile, result, 0o600))
			return
		}
	}
	t.Fatalf("no simulation is named %q", *apart)
}

// watchSeed ends the program if a seed doesn't end. Call it outside the bubble.
func watchSeed(seed uint64) *time.Timer {
	return time.AfterFunc(10*time.Minute, func() {
		fmt.Fprintf(os.Stderr, "seed %d does not end; its goroutines:\n", seed)
		for _, s := range stacks(true) {
			fmt.Fprintf(os.Stderr, "%s\n\n", s)
		}
		os.Exit(2)
	})
}

// seedRun is what a seed's process has left.
type seedRun struct {
	result           seedResult
	timeline, output []byte
}

// runApart runs a seed several times, each in a new process. It keeps the timeline of a failure, or if keep is set.
func (s simulation) runApart(t *testing.T, seed uint64, times int, keep bool) seedResult {
	first := s.runProcess(t, seed)
	result := first.result
	name := fmt.Sprintf("%s-%d", s.target, seed)
	if bug := s.plantedBug(); bug != "" {
		name += "-" + bug
	}
	for run := 2; run <= times; run++ {
		again := s.runProcess(t, seed)
		if difference := again.differenceFrom(first); difference != "" {
			kept := keepTimeline(t, name+"-again", again.timeline)
			result.Problems = append(result.Problems, fmt.Sprintf("run %d has another history, which is in %s: %s\n%s", run, kept, difference, again.output))
			result.Failed = append(result.Failed, checkReplay)
			break
		}
	}
	if keep || len(result.Problems) > 0 {
		result.timeline = keepTimeline(t, name, first.timeline)
	}
	return result
}

// These name the checks that all runs of a seed are the same, and that its process gives a result.
const (
	checkReplay  = "replay"
	checkProcess = "process"
)

func (s simulation) runProcess(t *testing.T, seed uint64) (run seedRun) {
	program, err := os.Executable()
	must(err)
	cmd := exec.CommandContext(t.Context(), program, "-test.run=^TestSeedApart$", "-apart="+s.target, fmt.Sprint("-seeds=", seed))
	for _, setting := range s.settings {
		cmd.Args = append(cmd.Args, "-"+setting)
	}
	// Nodes write the paths of their directories into the chain. Relative paths are the same in each run.
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "TMPDIR=.", "GOTMPDIR=", "EXONODE_PLANTED="+s.plantedBug())
	if replay.Built {
		cmd.Env = append(cmd.Env, "GOMAXPROCS=1", fmt.Sprint(replay.Setting, "=", seed))
	}
	run.output, err = cmd.CombinedOutput()
	run.timeline, _ = os.ReadFile(filepath.Join(cmd.Dir, timelineFile)) // it is missing only if err says why
	if err != nil {
		run.result.Problems = []string{fmt.Sprintf("the seed's process failed: %v\n%s", err, run.output)}
		run.result.Failed = []string{checkProcess}
		return run
	}
	result, err := os.ReadFile(filepath.Join(cmd.Dir, resultFile))
	must(err)
	must(json.Unmarshal(result, &run.result))
	return run
}

// differenceFrom describes where a run first differs from another, or returns "".
func (r seedRun) differenceFrom(first seedRun) string {
	if ours, theirs := len(r.result.Problems), len(first.result.Problems); ours != theirs && bytes.Equal(r.timeline, first.timeline) {
		return fmt.Sprintf("it has %d problems instead of %d: %q", ours, theirs, r.result.Problems)
	}
	const end = "(the end)"
	ours := strings.Split(string(r.timeline)+end, "\n")
	theirs := strings.Split(string(first.timeline)+end, "\n")
	for i := range min(len(ours), len(theirs)) {
		if ours[i] != theirs[i] {
			return fmt.Sprintf("line %d is\n%s\ninstead of\n%s", i+1, ours[i], theirs[i])
		}
	}
	return ""
}

func keepTimeline(t *testing.T, name string, text []byte) (path string) {
	path = filepath.Join(*timelines, name+".log")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestDifferenceOfRuns(t *testing.T) {
	first := seedRun{timeline: []byte("a\nb\n")}
	failed := seedResult{Problems: []string{"lost"}}
	for want, again := range map[string]seedRun{
		"":                                    {timeline: []byte("a\nb\n")},
		"line 2 is\nc\ninstead of\nb":         {timeline: []byte("a\nc\n")},
		"line 2 is\n(the end)\ninstead of\nb": {timeline: []byte("a\n")},
		"line 3 is\nc\ninstead of\n(the end)": {timeline: []byte("a\nb\nc\n")},
		`it has 1 problems instead of 0: ["lost"]`: {timeline: []byte("a\nb\n"), result: failed},
	} {
		if got := again.differenceFrom(first); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
