//go:build linux

package damage

import (
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/exonode/exonode/chaos/corrupt"
	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/test/kit/level"
)

// The outcomes of a trial, besides the remedies.
const (
	harmless  = "harmless"  // the node needed no repair
	contained = "contained" // the node runs, but no peer can supply its damaged entries
	exited    = "exited"    // the node named a remedy, and ended
	failed    = "FAILED"
)

var outcomes = []string{harmless, string(damage.Fetch), string(damage.Rebuild), string(damage.Reset), string(damage.Rejoin), contained, exited, failed}

// result is what became of a trial's first blow.
type result struct {
	Outcome string
	// Recovery is the time from the start until the cluster was whole, if both peers were healthy.
	Recovery time.Duration

	trial trial
	name  string
	cpu   time.Duration
}

const resultFile = "result.json"

// attempt runs a trial in a child process.
func attempt(t *testing.T, tr trial) result {
	dir := t.TempDir()
	res := result{Outcome: failed, trial: tr, name: path.Base(t.Name())}
	must(t, copyTree(tr.Template.dir(), dir))
	var err error
	if res.cpu, err = (job{Dir: dir, Trial: &tr}).run(); err == nil {
		must(t, readJSON(filepath.Join(dir, resultFile), &res))
		t.Logf("%s, with %v of CPU time", res.Outcome, res.cpu.Round(time.Millisecond))
		return res
	}
	t.Errorf("template %s, eager %t: %v", filepath.Base(tr.Template.dir()), tr.Eager, err)
	if *keep != "" {
		must(t, copyTree(dir, filepath.Join(*keep, res.name)))
	}
	return res
}

// TestMatrix damages every class of files in every way, on killed and stopped nodes, in every setting.
func TestMatrix(t *testing.T) {
	t.Parallel()
	cells := matrix(t, prepareAll(t))
	var (
		wg      sync.WaitGroup
		mu      sync.Mutex // guards results
		results []result
	)
	slots := make(chan struct{}, *parallel)
	for i, tr := range plan(t, cells, *trials, *seed) {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprintf("%04d,%s", i, tr.cell()), func(t *testing.T) {
				res := attempt(t, tr)
				if t.Failed() {
					t.Logf("to repeat it: go test ./test/damage -v -seed %d -trials %d -run 'TestMatrix/^%04d'", *seed, i+1, i)
				}
				mu.Lock()
				defer mu.Unlock()
				results = append(results, res)
			})
		})
	}
	wg.Wait()
	if len(results) == 0 {
		t.Fatal("no trial ran")
	}
	fmt.Printf("%d trials with seed %d, in a matrix of %d cells\n\n", len(results), *seed, len(cells))
	report(results)
}

// report prints the outcomes by class of files and by setting, and the slowest recovery.
func report(results []result) {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	for _, by := range []string{"file", "setting"} {
		counts := make(map[string]map[string]int)
		for _, res := range results {
			row := res.trial.cell().class
			if by == "setting" {
				row = string(res.trial.Setting)
			}
			if counts[row] == nil {
				counts[row] = make(map[string]int)
			}
			counts[row][res.Outcome]++
		}
		fmt.Fprintf(w, "%s\t%s\n", by, strings.Join(outcomes, "\t"))
		for _, row := range slices.Sorted(maps.Keys(counts)) {
			fmt.Fprint(w, row)
			for _, outcome := range outcomes {
				if n := counts[row][outcome]; n > 0 {
					fmt.Fprintf(w, "\t%d", n)
				} else {
					fmt.Fprint(w, "\t.")
				}
			}
			fmt.Fprintln(w)
		}
		fmt.Fprintln(w)
	}
	_ = w.Flush() // the table is only for readers
	var slowest result
	var cpu time.Duration
	for _, res := range results {
		cpu += res.cpu
		if res.Recovery > slowest.Recovery {
			slowest = res
		}
	}
	if slowest.Recovery > 0 {
		fmt.Printf("slowest recovery with two healthy peers: %v (%s, by %s)\n", slowest.Recovery.Round(100*time.Millisecond), slowest.name, slowest.Outcome)
	}
	fmt.Printf("CPU time per trial: %v\n", (cpu / time.Duration(len(results))).Round(10*time.Millisecond))
}

// TestRemedies times one trial per remedy, with two healthy peers. The node must find the damage by itself.
func TestRemedies(t *testing.T) {
	level.Nightly(t, "remedies")
	if *entries == 0 {
		t.Skip("it builds a large cluster: set -entries, such as to 100000")
	}
	cells := matrix(t, prepare(t, []int{3}, []string{"wal"}))
	for _, test := range []struct {
		remedy damage.Remedy
		class  string
		kind   corrupt.Kind
	}{
		{damage.Fetch, "ledger/entries/*.data", corrupt.Flip},
		{damage.Rebuild, "ledger/db/MANIFEST-*", corrupt.Remove},
		{damage.Reset, "positions.json", corrupt.Flip},
		{damage.Rejoin, "raft/raft.db", corrupt.Remove},
	} {
		t.Run(string(test.remedy), func(t *testing.T) {
			list := cells[cell{test.class, test.kind, healthy, "stopped"}]
			if len(list) == 0 {
				t.Fatalf("the template has no file %s", test.class)
			}
			tr := list[len(list)-1]
			tr.Seed = *seed
			res := attempt(t, tr)
			if res.Outcome != string(test.remedy) {
				t.Errorf("the outcome is %s", res.Outcome)
			}
			fmt.Printf("%s with %d events: whole after %v\n", res.Outcome, *entries, res.Recovery.Round(100*time.Millisecond))
		})
	}
}

// TestEveryFileIsDocumented checks that every file of the templates has a row in RELIABILITY.md's table. The
// first column of a row has patterns in backquotes.
func TestEveryFileIsDocumented(t *testing.T) {
	t.Parallel()
	cells := matrix(t, prepareAll(t))
	page, err := os.ReadFile("../../docs/RELIABILITY.md")
	must(t, err)
	var patterns []string
	quoted := regexp.MustCompile("`([^`]+)`")
	for _, column := range regexp.MustCompile("(?m)^\\| *`[^|]*").FindAllString(string(page), -1) {
		for _, match := range quoted.FindAllStringSubmatch(column, -1) {
			patterns = append(patterns, match[1])
		}
	}
	missing := make(map[string]string)
	for c, list := range cells {
		for _, tr := range list {
			file := tr.Blows[0].File
			if !slices.ContainsFunc(patterns, func(pattern string) bool { ok, _ := path.Match(pattern, file); return ok }) {
				missing[c.class] = file
			}
		}
	}
	for _, class := range slices.Sorted(maps.Keys(missing)) {
		t.Errorf("no row for `%s`, such as %s", class, missing[class])
	}
}
