package nodes

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/appcheck"
)

// TestJudgeApp changes one thing at a time in the result of a correct program.
func TestJudgeApp(t *testing.T) {
	type result = chaos.AppResult
	overlap := func(r *result) {
		r.Events.Repeats.Count = 1
		r.Events.Overlaps.Count = 1
	}
	for name, c := range map[string]struct {
		change     func(*result)
		flags      chaosTestFlags
		want, says string
	}{
		"correct":            {change: func(*result) {}, want: appPassed},
		"half of the faults": {change: func(r *result) { r.Planned = 4 }, want: appInconclusive, says: "only 2 of 4 faults"},
		"no fault":           {change: func(r *result) { r.Met = nil }, want: appInconclusive, says: "met no fault"},
		"a broken fault":     {change: func(r *result) { r.Contradicted = []string{"cut"} }, want: appInconclusive, says: "fault of the lab didn't work"},
		"refused for good":   {change: func(r *result) { r.Events.NotStored.Count = 1 }, want: appPassed},
		"dropped":            {change: func(r *result) { r.Events.Dropped.Count = 2 }, want: appFailed, says: "2 events that the program dropped"},
		"interrupted before a retry": {
			change: func(r *result) {
				r.Events.Dropped.Count = 1
				r.Ending = chaos.Interrupted
			},
			want: appInterrupted,
		},
		"repeated":           {change: func(r *result) { r.Events.Repeats.Count = 1 }, want: appPassed, says: "counts as intended"},
		"overlapping":        {change: overlap, want: appInconclusive, says: "while the first answer was delayed"},
		"overlapping unique": {change: overlap, flags: chaosTestFlags{unique: true}, want: appFailed, says: "--unique forbids"},
		"an ID is absent":    {change: func(r *result) { r.Events.Absent.Count = 1 }, want: appFailed, says: "lacks 1 of"},
		"no list of IDs":     {change: func(r *result) { r.ExpectError = errors.New("it is empty") }, want: appFailed, says: "it is empty"},
		"no IDs are named":   {change: func(r *result) { r.Events.Expected = 0 }, want: appPassed, says: "Pass --expect"},
		"not killed":         {change: func(r *result) { r.Kills = 1 }, want: appPassed, says: "Pass --restart"},
		"no step kills":      {change: func(*result) {}, flags: chaosTestFlags{restart: true}, want: appPassed, says: "--restart had no effect"},
	} {
		r := &result{
			Ending: chaos.Exited, State: new(os.ProcessState), Planned: 3, Met: []string{"one", "two"},
			Events: appcheck.Report{Submitted: 5, Acknowledged: 5, Stored: 5, LostAnswers: 1, Expected: 5},
		}
		c.change(r)
		v := judgeApp(r, &c.flags)
		said := strings.Join(slices.Concat(v.Reasons, v.Notes), " ")
		if v.Result != c.want || !strings.Contains(said, c.says) || c.says == "" && said != "" {
			t.Errorf("%s: %s, %q; want %s, %q", name, v.Result, said, c.want, c.says)
		}
	}
}

func TestCheckExpectFile(t *testing.T) {
	dir := t.TempDir()
	for path, valid := range map[string]bool{"": false, dir: false, filepath.Join(dir, "later.txt"): true} {
		if err := checkExpectFile(path); (err == nil) != valid {
			t.Errorf("%q: %v", path, err)
		}
	}
}
