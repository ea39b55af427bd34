package nodes

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/appcheck"
	"github.com/exonode/exonode/internal/helpers/plural"
)

// The results of `chaos test`.
const (
	appPassed       = "passed"
	appFailed       = "failed"
	appInconclusive = "inconclusive"
	appInterrupted  = "interrupted"
)

// appVerdict is the output of `chaos test`.
type appVerdict struct {
	Result string `json:"result"`
	// Reasons say why the test didn't pass. Notes don't affect the result.
	Reasons  []string `json:"reasons"`
	Notes    []string `json:"notes"`
	Scenario string   `json:"scenario"`
	Seed     uint64   `json:"seed"`
	Program  struct {
		Ending chaos.Ending `json:"ending"`
		// Status is -1 if a signal ended the program.
		Status int `json:"exit_status"`
	} `json:"program"`
	Faults struct {
		Planned int      `json:"planned"`
		Met     []string `json:"met"`
	} `json:"faults"`
	Events appcheck.Report `json:"events"`

	// duplicated reports that equal events have failed the test. With unique, Events.Repeats do so too.
	duplicated, unique bool
}

// judgeApp decides the result of a test. state is that of the program, and wait the value of --wait.
func judgeApp(r *chaos.AppResult, state *os.ProcessState, unique bool, wait time.Duration) *appVerdict {
	v := &appVerdict{Events: r.Events, Notes: []string{}, unique: unique}
	v.Program.Ending = r.Ending
	v.Program.Status = state.ExitCode()
	v.Faults.Planned = r.Planned
	v.Faults.Met = append([]string{}, r.Met...)
	e := &r.Events
	v.duplicated = e.Duplicates.Count > 0 || unique && e.Repeats.Count > 0

	failures := []string{}
	doubts := []string{}
	add := func(list *[]string, applies bool, format string, args ...any) {
		if applies {
			*list = append(*list, fmt.Sprintf(format, args...))
		}
	}
	add(&failures, e.Missing.Count > 0, "The chain lacks %s.", plural.Of(e.Missing.Count, "acknowledged event"))
	add(&failures, e.Duplicates.Count > 0, "The program sent %s again under a new ID after getting no answer. Choose an event's ID once, and keep it for every retry.", plural.Of(e.Duplicates.Count, "event"))
	add(&failures, unique && e.Repeats.Count > 0, "The chain has %s under several IDs, which --unique forbids.", plural.Of(e.Repeats.Count, "event"))
	failed := r.Ending == chaos.Exited && v.Program.Status != 0
	add(&failures, failed, "The program failed (%v); its output may say why.", state)
	add(&failures, failed && e.Submitted > 0 && e.Changed.Count == 0, "A program must expect reset connections and timeouts, and retry with the same ID.")
	add(&failures, r.Ending == chaos.Overdue, "The program was still running %v after the scenario. Allow more time with --wait, or pass --stop if it never ends.", wait)
	for _, trouble := range r.Troubles {
		add(&failures, true, "The cluster is in trouble: %s.", trouble)
	}

	add(&doubts, e.Submitted == 0, "The program submitted no valid event. It must send its events to an address in EXONODE_ADDR; if its address is fixed, set --port.")
	add(&doubts, r.Ending == chaos.Silent, "The lab stopped the program after %v without an event. Allow more time with --wait.", wait)
	add(&doubts, e.Submitted > 0 && e.Stored == 0 && e.Missing.Count == 0, "None of the program's events reached the chain.")
	add(&doubts, e.Stored > 0 && len(r.Met) == 0, "The program met no fault. Let it run for longer, or use a scenario whose faults begin earlier, such as app.")
	add(&doubts, e.Stored > 0 && len(r.Met) > 0 && e.LostAnswers == 0, "No answer was lost, so the program may never have had to retry. Let the scenario begin with `lose-answers all`.")
	add(&doubts, e.Unconfirmed.Count > 0, "The program got no answer for %s in the chain, and never asked again with the same ID. Either it gave up, or it retried with a new ID and changed content, such as a new timestamp.", plural.Of(e.Unconfirmed.Count, "event"))

	add(&v.Notes, e.Changed.Count > 0, "The program sent %s again with the same ID but other content, such as a new timestamp, and the cluster refused that. Send the same bytes in every attempt.", plural.Of(e.Changed.Count, "event"))
	add(&v.Notes, !unique && e.Repeats.Count > 0, "The chain has %s under several IDs. Each ID was acknowledged, so this counts as intended; --unique forbids it.", plural.Of(e.Repeats.Count, "event"))
	add(&v.Notes, r.LeftChildren, "The program left processes running, and the lab stopped them.")

	v.Reasons = append(failures, doubts...)
	switch {
	case len(failures) > 0:
		v.Result = appFailed
	case r.Ending == chaos.Interrupted:
		v.Result = appInterrupted
	case len(doubts) > 0:
		v.Result = appInconclusive
	default:
		v.Result = appPassed
	}
	return v
}

// shownExamples is the number of examples per finding in the text.
const shownExamples = 3

func (v *appVerdict) print(p *cli.Page) {
	e := &v.Events
	p.Printf("\n")
	p.Table([][]string{
		{"faults met", fmt.Sprintf("%d of %d", len(v.Faults.Met), v.Faults.Planned)},
		{"answers lost", strconv.Itoa(e.LostAnswers)},
		{"events submitted", strconv.Itoa(e.Submitted)},
		{"acknowledged", strconv.Itoa(e.Acknowledged)},
		{"in the chain", strconv.Itoa(e.Stored)},
		{"missing", strconv.Itoa(e.Missing.Count)},
		{"duplicated", strconv.Itoa(e.Duplicates.Count)},
	})
	printFindings(p, "Acknowledged, but missing", e.Missing, describeEvent)
	printFindings(p, "Equal events under different IDs", e.Duplicates, describeEquals)
	if v.unique {
		printFindings(p, "Equal events that were all acknowledged", e.Repeats, describeEquals)
	}
	printFindings(p, "Sent again with other content", e.Changed, describeEvent)
	printFindings(p, "In the chain, but never acknowledged", e.Unconfirmed, describeEvent)
	printFindings(p, "Submitted, but neither acknowledged nor in the chain", e.NotStored, describeEvent)
	for _, note := range v.Notes {
		p.Printf("\nNote: %s\n", note)
	}
	switch v.Result {
	case appPassed:
		p.Printf("\nPASSED: every acknowledged event is in the chain, and no retry recorded an event twice.\n")
	default:
		p.Printf("\n%s (scenario %s, seed %d)\n", strings.ToUpper(v.Result), v.Scenario, v.Seed)
		for _, reason := range v.Reasons {
			p.Printf("  %s\n", reason)
		}
	}
}

func printFindings[T any](p *cli.Page, title string, list appcheck.List[T], describe func(*cli.Page, T)) {
	if list.Count == 0 {
		return
	}
	p.Printf("\n%s:\n", title)
	for _, example := range list.Examples[:min(list.Count, shownExamples)] {
		describe(p, example)
	}
	if more := list.Count - shownExamples; more > 0 {
		p.Printf("  ... and %d more\n", more)
	}
}

func describeEvent(p *cli.Page, e appcheck.Event) {
	p.Printf("  %s from %s, ID %s", e.Kind, e.Source, e.ID)
	if e.Sequence > 0 {
		p.Printf(", entry %d", e.Sequence)
	}
	if e.Refusal != "" {
		p.Printf(": %s", e.Refusal)
	}
	p.Printf("\n")
}

func describeEquals(p *cli.Page, group []appcheck.Event) {
	p.Printf("  %s from %s\n", group[0].Kind, group[0].Source)
	for _, e := range group {
		state := "no answer"
		if e.Answered {
			state = "acknowledged"
		}
		p.Printf("    entry %d, ID %s: %s\n", e.Sequence, e.ID, state)
	}
}
