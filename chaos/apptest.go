package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/faults"
	"github.com/exonode/exonode/internal/appcheck"
	"github.com/exonode/exonode/internal/helpers/plural"
	"github.com/exonode/exonode/internal/helpers/wait"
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
	// LeftChildren reports that the lab stopped processes that outlived the program.
	LeftChildren bool
	// Planned counts the scenario's faults. Met describes those that were in effect between the program's
	// first request and its last answer.
	Planned int
	Met     []string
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

	result := &AppResult{Planned: countFaults(plan)}
	// A program that never has to retry would pass whatever it does with its IDs. The added fault isn't counted,
	// so the result still says whether the program met the scenario's own.
	added := !slices.ContainsFunc(plan, func(p Planned) bool { return p.Verb == loseAnswers })
	if added {
		lose, err := ParseAction(loseAnswers + " all")
		if err != nil {
			return nil, err
		}
		plan = slices.Insert(plan, 0, Planned{Action: lose})
	}
	stopping, err := t.play(ctx, r, plan, result)
	if err != nil {
		return nil, err
	}
	r.await(ctx)
	r.say("comparing the nodes' answers with the chain")
	checker, err := r.checkEvents(ctx)
	if err != nil {
		return nil, err
	}
	result.Events = checker.Report(stopping)
	result.Troubles = r.troubles
	if first, last := checker.Active(); !first.IsZero() {
		result.Met = met(r.rec.End().Faults, first.Sub(began), last.Sub(began), !added && result.Events.LostAnswers > 0)
	}
	return result, nil
}

// play runs the program and the scenario, and ends both. If the program was cut short, play returns the time
// from which it had no chance to retry.
func (t *AppTest) play(ctx context.Context, r *run, plan []Planned, result *AppResult) (stopping time.Time, err error) {
	// Faults that last for the whole scenario come first, since a program may be done in a millisecond.
	var timed []Planned
	for _, p := range plan {
		if p.At == 0 && p.For == 0 && p.lasts() {
			r.step(ctx, p, func() {})
		} else {
			timed = append(timed, p)
		}
	}
	program, err := lab.StartProgram(t.Command)
	if err != nil {
		return stopping, fmt.Errorf("start the program: %w", err)
	}
	r.say("started the program")

	running, cancel := context.WithCancel(ctx)
	ending := make(chan Ending, 1)
	var script sync.WaitGroup
	heal := sync.OnceFunc(func() { r.healAll(ctx) })
	script.Go(func() { ending <- t.script(running, r, timed, heal) })
	select {
	case <-program.Done():
		result.Ending = Exited
	case result.Ending = <-ending:
	case <-t.Enough:
		result.Ending = Interrupted
	case <-ctx.Done():
	}
	cancel()
	if result.Ending == Exited {
		r.say("the program ended: %v", t.Command.ProcessState)
	} else {
		r.say("stopping the program")
		stopping = time.Now().Add(-retryTime)
	}
	result.LeftChildren = program.Stop(exitTime, ctx.Done()) && result.Ending == Exited
	script.Wait()
	r.changes.Wait()
	if ctx.Err() == nil {
		heal()
	}
	return stopping, context.Cause(ctx)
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
func (r *run) checkEvents(ctx context.Context) (*appcheck.Checker, error) {
	checker := new(appcheck.Checker)
	for _, n := range r.lab.Nodes() {
		f, err := os.Open(journalFile(r.lab.Dir(), n))
		if errors.Is(err, os.ErrNotExist) { // the node never started
			continue
		}
		if err == nil {
			err = errors.Join(faults.ReadJournal(f, checker.Note), f.Close())
		}
		if err != nil {
			return nil, fmt.Errorf("read the journal of %s: %w", n.Name, err)
		}
	}
	own := r.lab.OwnConfig()
	_, own.Addresses = r.control.Members()
	own.RetryFor = r.patience(readLimit)
	reader, err := client.New(own)
	if err != nil {
		return nil, err
	}
	defer func() { _ = reader.Close() }() // nothing is in flight
	for e, err := range reader.List(ctx, client.ListQuery{PageSize: 1000}) {
		if err != nil {
			return nil, fmt.Errorf("read the chain: %w", err)
		}
		checker.Entry(&e.Header, e.Hash)
	}
	return checker, nil
}

// met describes the faults that were in effect at some time from first to last. lose-answers counts only if lost
// is true.
func met(recorded []history.Fault, first, last time.Duration, lost bool) (texts []string) {
	for i, f := range recorded {
		healed := slices.ContainsFunc(recorded[i+1:], func(h history.Fault) bool {
			return h.Kind == "heal" && (h.Mends == 0 || h.Mends == f.ID) && h.At < first
		})
		switch {
		case f.Kind == "heal", f.Kind == "start", f.Kind == "restart":
		case f.At > last, healed, f.Moment && f.At < first, f.Kind == loseAnswers && !lost:
		default:
			texts = append(texts, f.Text)
		}
	}
	return texts
}
