package nodes

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/appcheck"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/plural"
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
		// Status is that of the last run, or -1 if a signal ended it.
		Status   int `json:"exit_status"`
		Restarts int `json:"restarts"`
	} `json:"program"`
	Faults struct {
		Planned      int                `json:"planned"`
		Met          []string           `json:"met"`
		Unmet        []chaos.UnmetFault `json:"unmet"`
		Contradicted []string           `json:"contradicted"`
	} `json:"faults"`
	Events appcheck.Report `json:"events"`

	// unique means that Events.Repeats fail the test.
	unique bool
	// needsEvidence means that the nodes' data and logs may explain the result.
	needsEvidence bool
}

// judgeApp decides the result of a test.
func judgeApp(r *chaos.AppResult, f *chaosTestFlags) *appVerdict {
	v := &appVerdict{Events: r.Events, Notes: appNotes(r, f), unique: f.unique}
	v.Program.Ending = r.Ending
	v.Program.Status = r.State.ExitCode()
	v.Program.Restarts = r.Restarts
	v.Faults.Planned = r.Planned
	v.Faults.Met = append([]string{}, r.Met...)
	v.Faults.Unmet = append([]chaos.UnmetFault{}, r.Unmet...)
	v.Faults.Contradicted = append([]string{}, r.Contradicted...)

	failures := eventFailures(r, f)
	v.needsEvidence = len(failures) > 0 || len(r.Troubles) > 0 || len(r.Contradicted) > 0
	failures = append(failures, runFailures(r, f)...)
	doubts := appDoubts(r, f)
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

// sentences are the reasons or the notes of a verdict.
type sentences []string

func (s *sentences) addIf(applies bool, format string, args ...any) {
	if applies {
		*s = append(*s, fmt.Sprintf(format, args...))
	}
}

func countEvents(n int) string { return plural.Of(n, "event") }

// eventFailures says how the chain differs from what the program meant to record.
func eventFailures(r *chaos.AppResult, f *chaosTestFlags) sentences {
	e := &r.Events
	s := sentences{}
	s.addIf(e.Missing.Count > 0, "The chain lacks %s.", plural.Of(e.Missing.Count, "acknowledged event"))
	s.addIf(e.Duplicates.Count > 0,
		"The program sent %s again under a new ID after getting no answer. Choose an event's ID once, and keep it for every retry.",
		countEvents(e.Duplicates.Count))
	s.addIf(f.unique && e.Repeats.Count > 0, "The chain has %s under several IDs, which --unique forbids.", countEvents(e.Repeats.Count))
	dropped := e.Dropped.Count > 0 && r.Ending != chaos.Interrupted // an interrupted program may have been about to retry
	s.addIf(dropped,
		"The chain lacks %s that the program dropped, or sent again under a new ID. After a 429, a 503 or no answer, wait and retry with the same ID.",
		countEvents(e.Dropped.Count))
	s.addIf(dropped && r.Ending == chaos.Stopped, "If the program was still waiting to retry when the lab stopped it, allow more time with --duration.")
	s.addIf(e.Absent.Count > 0,
		"The chain lacks %d of the %s in %s. The program must keep each event until it is acknowledged, even if it can't connect.",
		e.Absent.Count, plural.Of(e.Expected, "ID"), f.expect)
	s.addIf(len(s) > 0 && r.Restarts > 0,
		"The lab killed the program and started it again. After a restart, it must send its unacknowledged events again, with the same IDs.")
	return s
}

// runFailures says what went wrong with the program or the cluster.
func runFailures(r *chaos.AppResult, f *chaosTestFlags) (s sentences) {
	failed := r.Ending == chaos.Exited && r.State.ExitCode() != 0
	s.addIf(failed, "The program failed (%v); its output may say why.", r.State)
	s.addIf(failed && r.Events.Submitted > 0 && r.Events.Changed.Count == 0,
		"A program must expect reset connections, timeouts, 429 and 503, and retry with the same ID.")
	s.addIf(r.Ending == chaos.Overdue,
		"The program was still running %v after the scenario. Allow more time with --wait, or pass --stop if it never ends.", f.wait)
	s.addIf(r.ExpectError != nil, "The lab can't check the IDs of --expect: %v. Write one ID per line to that file before the program ends.", r.ExpectError)
	for _, trouble := range r.Troubles {
		s = append(s, fmt.Sprintf("The cluster is in trouble: %s.", trouble))
	}
	return s
}

// appDoubts says why the test doesn't prove that the program is correct.
func appDoubts(r *chaos.AppResult, f *chaosTestFlags) (s sentences) {
	e := &r.Events
	s.addIf(e.Submitted == 0,
		"The program submitted no valid event. It must send its events to an address in EXONODE_ADDR; if its address is fixed, set --port.")
	s.addIf(r.Ending == chaos.Silent, "The lab stopped the program after %v without an event. Allow more time with --wait.", f.wait)
	s.addIf(e.Submitted > 0 && e.Stored == 0 && e.Missing.Count == 0, "None of the program's events reached the chain.")
	if e.Stored > 0 {
		met := len(r.Met)
		s.addIf(met == 0, "The program met no fault. Let it run for longer, or use a scenario whose faults begin earlier, such as app.")
		s.addIf(met > 0 && !metMost(met, r.Planned),
			"The program met only %d of %d faults, and must meet more than half. Give it more events, or pause between them, so that it runs for longer.",
			met, r.Planned)
		s.addIf(met > 0 && e.LostAnswers == 0,
			"No answer was lost, so the program may never have had to retry. Let the scenario begin with `lose-answers all`.")
	}
	s.addIf(e.Unconfirmed.Count > 0,
		"The program got no answer for %s in the chain, and never asked again with the same ID. "+
			"Either it gave up, or it retried with a new ID and changed content, such as a new timestamp.",
		countEvents(e.Unconfirmed.Count))
	s.addIf(!f.unique && e.Overlaps.Count > 0,
		"The program sent %s again under a new ID while the first answer was delayed. If it had timed out, keep the ID for the retry. "+
			"If the events are distinct, let their payloads differ, for example by a counter.",
		countEvents(e.Overlaps.Count))
	for _, fault := range r.Contradicted {
		s = append(s, fmt.Sprintf("A fault of the lab didn't work, which is a bug in Exonode and not in your program: %s.", fault))
	}
	return s
}

func metMost(met, planned int) bool { return 2*met > planned }

// appNotes returns the remarks that don't affect the result.
func appNotes(r *chaos.AppResult, f *chaosTestFlags) sentences {
	e := &r.Events
	s := sentences{}
	s.addIf(e.Changed.Count > 0,
		"The program sent %s again with the same ID but other content, such as a new timestamp, and the cluster refused that. "+
			"Send the same bytes in every attempt.",
		countEvents(e.Changed.Count))
	intended := e.Repeats.Count - e.Overlaps.Count
	s.addIf(!f.unique && intended > 0,
		"The chain has %s under several IDs. Each ID was acknowledged, so this counts as intended; --unique forbids it.", countEvents(intended))
	s.addIf(r.LeftChildren, "The program left processes running, and the lab stopped them.")
	s.addIf(e.Expected == 0 && r.ExpectError == nil && e.Submitted > 0, "The lab can't see an event that the program gave up before it reached a node. Pass --expect to test that too.")
	s.addIf(!f.restart && r.Kills > 0, "The lab didn't kill the program. Pass --restart to test that it keeps its events and their IDs after a crash.")
	s.addIf(f.restart && r.Kills == 0, "--restart had no effect, since the scenario has no step `kill app`.")
	return s
}

// shownExamples is the number of examples per finding in the text.
const shownExamples = 3

func (v *appVerdict) print(p *cli.Page) {
	e := &v.Events
	p.Printf("\n")
	rows := [][]string{
		{"faults met", fmt.Sprintf("%d of %d", len(v.Faults.Met), v.Faults.Planned)},
		{"answers lost", strconv.Itoa(e.LostAnswers)},
		{"events submitted", strconv.Itoa(e.Submitted)},
		{"acknowledged", strconv.Itoa(e.Acknowledged)},
		{"in the chain", strconv.Itoa(e.Stored)},
		{"missing", strconv.Itoa(e.Missing.Count)},
		{"duplicated", strconv.Itoa(e.Duplicates.Count)},
		{"dropped", strconv.Itoa(e.Dropped.Count)},
	}
	if e.Expected > 0 {
		rows = append(rows, []string{"expected IDs found", fmt.Sprintf("%d of %d", e.Expected-e.Absent.Count, e.Expected)})
	}
	p.Table(rows)
	if e.Submitted > 0 {
		printUnmet(p, v.Faults.Unmet)
	}
	printFindings(p, "Acknowledged, but missing", e.Missing, describeEvent)
	printFindings(p, "Equal events under different IDs", e.Duplicates, describeEquals)
	if v.unique {
		printFindings(p, "Equal events that were all acknowledged", e.Repeats, describeEquals)
	} else {
		printFindings(p, "Equal events, of which the second was sent before the first was answered", e.Overlaps, describeEquals)
	}
	printFindings(p, "Sent again with other content", e.Changed, describeEvent)
	printFindings(p, "In the chain, but never acknowledged", e.Unconfirmed, describeEvent)
	if e.Dropped.Count > 0 {
		printFindings(p, "Not in the chain, and not sent again with the same ID", e.Dropped, describeEvent)
	} else {
		printFindings(p, "Submitted, but neither acknowledged nor in the chain", e.NotStored, describeEvent)
	}
	printFindings(p, "Expected, but not in the chain", e.Absent, describeID)
	for _, note := range v.Notes {
		p.Printf("\nNote: %s\n", note)
	}
	switch v.Result {
	case appPassed:
		p.Printf("\nPASSED: every acknowledged event is in the chain, and none was dropped or recorded twice.\n")
	default:
		p.Printf("\n%s (scenario %s, seed %d)\n", strings.ToUpper(v.Result), v.Scenario, v.Seed)
		for _, reason := range v.Reasons {
			p.Printf("  %s\n", reason)
		}
	}
}

// shownUnmet is the number of unmet faults in the text. It is enough for the default scenario.
const shownUnmet = 12

func printUnmet(p *cli.Page, unmet []chaos.UnmetFault) {
	if len(unmet) == 0 {
		return
	}
	p.Printf("\nFaults that the program didn't meet:\n")
	for _, u := range unmet[:min(len(unmet), shownUnmet)] {
		p.Printf("  %s: %s\n", u.Fault, u.Why)
	}
	if more := len(unmet) - shownUnmet; more > 0 {
		p.Printf("  ... and %d more\n", more)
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

func describeID(p *cli.Page, id string) { p.Printf("  ID %s\n", id) }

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
