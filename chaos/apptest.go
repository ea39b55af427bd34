package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/chaos/appcheck"
	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/internal/text/plural"
	"github.com/exonode/exonode/internal/timing/wait"
)

// AppTest plays a scenario against a user's program, in place of the scenario's workload. If the scenario has
// no step lose-answers, the test adds one for all nodes.
type AppTest struct {
	Scenario *Scenario
	Seed     uint64
	// Command is the program. Its input and output must be files or nil.
	Command *exec.Cmd
	// Wait limits the time until the program's first event, and from the end of the scenario until it exits.
	Wait time.Duration
	// Stop means that the program runs until it is stopped. The test stops it soon after the scenario.
	Stop bool
	// Restart allows the steps `kill app`, which kill the program and start it again. Without it, they are skipped.
	Restart bool
	// Expect names a file with the IDs that must be in the chain, one per line, or is "". The test reads the file
	// after the program has ended.
	Expect string
	// Enough can be closed to stop the program early. The checks still run.
	Enough <-chan struct{}
	// Progress is called with a line for each event of the test, one call at a time.
	Progress func(at time.Duration, text string)
}

// Ending says why a program ended.
type Ending string

// The endings. In all but the first, the lab stopped the program.
const (
	Exited      Ending = "exited"
	Stopped     Ending = "stopped"     // as AppTest.Stop asks
	Overdue     Ending = "overdue"     // it was still running after AppTest.Wait
	Silent      Ending = "silent"      // it submitted nothing within AppTest.Wait
	Interrupted Ending = "interrupted" // by AppTest.Enough
)

// AppResult is the result of an AppTest.
type AppResult struct {
	Ending Ending
	// State is that of the program's last run. Restarts counts the earlier runs, which the lab killed.
	State    *os.ProcessState
	Restarts int
	// LeftChildren reports that the lab stopped processes that outlived the program.
	LeftChildren bool
	// Planned counts the scenario's faults. Met describes those that had an effect between the program's
	// first request and its last answer, and Unmet the others.
	Planned int
	Met     []string
	Unmet   []UnmetFault
	// Kills counts the scenario's steps `kill app`. Planned includes them only with AppTest.Restart.
	Kills int
	// Contradicted describes the faults that didn't work, according to the lab's measurements.
	Contradicted []string
	// ExpectError says why the file AppTest.Expect is unusable. A test with this error must not pass.
	ExpectError error
	// Troubles are problems of the cluster after it was healed.
	Troubles []string
	Events   appcheck.Report
}

const (
	// retryTime is how long a program may retry on the healed cluster before AppTest.Stop ends it.
	retryTime = 5 * time.Second
	// exitTime is the time between SIGTERM and SIGKILL.
	exitTime = 5 * time.Second
)

// JournalArgs returns the arguments with which a node of a lab in dir keeps the journal for an AppTest.
func JournalArgs(dir string, n lab.Node) []string {
	return []string{"--chaos-journal", journalFile(dir, n)}
}

func journalFile(dir string, n lab.Node) string { return filepath.Join(dir, n.Name+".journal") }

// Run starts the nodes of a new lab, which must have JournalArgs, and runs the test. The caller closes the lab.
// An error means that there is no result.
func (t *AppTest) Run(ctx context.Context, l *lab.Lab) (_ *AppResult, err error) {
	plan, err := t.Scenario.Schedule(t.Seed)
	if err != nil {
		return nil, err
	}
	if err := l.StartAll(ctx); err != nil {
		return nil, err
	}
	r := &run{cfg: RunConfig{Scenario: t.Scenario, Seed: t.Seed, Progress: t.Progress}, lab: l, rec: history.NewRecorder()}
	began := time.Now()
	if r.control, err = NewController(l, t.Seed); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.control.Close()) }()
	defer r.control.startMeasuring(ctx, true)()
	r.control.careful = t.Scenario.Random != nil
	r.say("started %s in %s", plural.Of(len(l.Nodes()), "node"), l.Dir())

	result := new(AppResult)
	withoutKills := slices.DeleteFunc(slices.Clone(plan), func(p Planned) bool { return p.killsApp() })
	result.Kills = len(plan) - len(withoutKills)
	if !t.Restart {
		plan = withoutKills
	}
	result.Planned = countFaults(plan)
	played, err := withLostAnswers(plan)
	if err != nil {
		return nil, err
	}
	stopping, err := t.play(ctx, r, played, result)
	if err != nil {
		return nil, err
	}
	r.await(ctx)
	r.measure(ctx)

	r.say("comparing the nodes' answers with the chain")
	checker := new(appcheck.Checker)
	if t.Expect != "" && result.Ending != Interrupted {
		var ids []string
		ids, result.ExpectError = readIDs(t.Expect)
		checker.Expect(ids)
	}
	if err := r.checkEvents(ctx, checker); err != nil {
		return nil, err
	}
	result.Events = checker.Report(stopping)
	result.Troubles = append(r.troubles, r.panics()...)

	var active activity
	if first, last := checker.Active(); !first.IsZero() {
		active = activity{first: first.Sub(began), last: last.Sub(began), lostAnswers: result.Events.LostAnswers > 0}
	}
	h := r.rec.End()
	result.Met, result.Unmet = meetings(plan, h, active)
	result.Contradicted = contradictedFaults(h.Faults)
	return result, nil
}

// withLostAnswers adds the fault lose-answers to a plan that lacks it. A program that never has to retry would pass
// whatever it does with its IDs. The added fault isn't counted, so the result still says whether the program met the
// scenario's own.
func withLostAnswers(plan []Planned) ([]Planned, error) {
	if slices.ContainsFunc(plan, func(p Planned) bool { return p.Verb == loseAnswers }) {
		return plan, nil
	}
	lose, err := ParseAction(loseAnswers + " all")
	return append([]Planned{{Action: lose}}, plan...), err
}

// play runs the program and the scenario, and ends both. If the program was cut short, play returns the time
// from which it had no chance to retry.
func (t *AppTest) play(ctx context.Context, r *run, plan []Planned, result *AppResult) (stopping time.Time, err error) {
	// Faults that last for the whole scenario come first, since a program may be done in a millisecond.
	var timed []Planned
	for _, p := range plan {
		throughout := p.At == 0 && p.For == 0 && p.lasts() && !p.killsApp()
		if throughout {
			r.step(ctx, p, func() {})
		} else {
			timed = append(timed, p)
		}
	}
	program, err := startSupervisor(r, t.Command)
	if err != nil {
		return stopping, fmt.Errorf("start the program: %w", err)
	}
	r.say("started the program")
	if t.Restart {
		r.killApp = program.requestKill
	}

	running, cancel := context.WithCancel(ctx)
	ending := make(chan Ending, 1)
	var script sync.WaitGroup
	heal := sync.OnceFunc(func() { r.healAll(ctx) })
	script.Go(func() { ending <- t.script(running, r, timed, heal) })
	result.Ending, err = program.supervise(ctx, ending, t.Enough)
	cancel()
	if result.Ending == Exited {
		r.say("the program ended: %v", program.cmd.ProcessState)
	} else {
		r.say("stopping the program")
		stopping = time.Now().Add(-retryTime)
	}
	result.LeftChildren = program.process.Stop(exitTime, ctx.Done()) && result.Ending == Exited
	result.State = program.cmd.ProcessState
	result.Restarts = program.restarts
	script.Wait()
	r.changes.Wait()
	if ctx.Err() == nil {
		heal()
	}
	return stopping, cmp.Or(err, context.Cause(ctx))
}

// script plays the scenario from the program's first event on, so that a slow start doesn't use it up. It returns
// when the program has to be stopped, or when ctx ends.
func (t *AppTest) script(ctx context.Context, r *run, plan []Planned, heal func()) Ending {
	submitted := func(n lab.Node) bool {
		info, err := os.Stat(journalFile(r.lab.Dir(), n))
		return err == nil && info.Size() > 0
	}
	for limit := time.Now().Add(t.Wait); !slices.ContainsFunc(r.lab.Nodes(), submitted); {
		if !wait.For(ctx, 10*time.Millisecond) || time.Now().After(limit) {
			return Silent
		}
	}
	r.say("the first event has arrived: the scenario plays for %v", t.Scenario.Length)
	if r.play(ctx, plan) != nil {
		return Interrupted
	}
	heal()
	if t.Stop {
		wait.For(ctx, retryTime)
		return Stopped
	}
	r.say("waiting up to %v for the program to end", t.Wait)
	wait.For(ctx, t.Wait)
	return Overdue
}

// checkEvents reads the nodes' journals, and then the chain, which must therefore have every event that they acknowledge.
func (r *run) checkEvents(ctx context.Context, checker *appcheck.Checker) error {
	for _, n := range r.lab.Nodes() {
		f, err := os.Open(journalFile(r.lab.Dir(), n))
		if errors.Is(err, os.ErrNotExist) { // the node never started
			continue
		}
		if err == nil {
			err = errors.Join(faults.ReadJournal(f, checker.Note), f.Close())
		}
		if err != nil {
			return fmt.Errorf("read the journal of %s: %w", n.Name, err)
		}
	}
	own := r.lab.OwnConfig()
	_, own.Addresses = r.control.Members()
	own.RetryFor = r.patience(readLimit)
	reader, err := client.New(own)
	if err != nil {
		return err
	}
	defer func() { _ = reader.Close() }() // nothing is in flight
	for e, err := range reader.List(ctx, client.ListQuery{PageSize: 1000}) {
		if err != nil {
			return fmt.Errorf("read the chain: %w", err)
		}
		checker.Entry(&e.Header, e.Hash)
	}
	return nil
}
