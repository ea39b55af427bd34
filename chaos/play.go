package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/internal/timing/wait"
)

// This file plays the steps of a schedule, and records what becomes of them.

// play carries out each action at its time, and undoes it at its time, even if other actions are
// waiting. Nodes that end by themselves, for example because of a hanging disk, are restarted at
// once, unless the fault would end them again.
func (r *run) play(ctx context.Context, plan []Planned) error {
	if r.killApp == nil {
		plan = slices.DeleteFunc(slices.Clone(plan), func(p Planned) bool { return p.killsApp() })
	}
	r.rec.Plan(countFaults(plan))
	var names recasting
	start := r.rec.Now()
	end := start + r.cfg.Scenario.Length
	// Actions that still wait for a leader or for their time end then. Membership changes continue.
	playing, cancel := context.WithCancel(ctx)
	var steps sync.WaitGroup
	defer steps.Wait()
	defer cancel()
	steps.Go(func() { r.keep(playing) })
	for _, p := range plan {
		if !wait.For(ctx, start+p.At-r.rec.Now()) {
			return context.Cause(ctx)
		}
		if p.killsApp() {
			steps.Go(func() { r.killApp(playing, p) })
			continue
		}
		leader := ""
		if p.leader != "" {
			leader = leaderOf(r.control.Sample(ctx))
		}
		p = names.apply(r.control, p, leader)
		if p.Verb == verbLoseSite && r.load != nil { // a user's program continues instead
			if err := r.loseSite(ctx); err != nil {
				return err
			}
			continue
		}
		if changesMembers(p.Verb) {
			r.changes.Go(func() { r.change(ctx, p.Action) })
			continue
		}
		begun := make(chan struct{})
		steps.Go(func() { r.step(playing, p, sync.OnceFunc(func() { close(begun) })) })
		<-begun // this makes the random choices of two simultaneous actions independent of the scheduler
	}
	if !wait.For(ctx, end-r.rec.Now()) {
		return context.Cause(ctx)
	}
	return nil
}

// countFaults returns the number of faults in a plan, without repairs.
func countFaults(plan []Planned) (n int) {
	for _, p := range plan {
		if p.breaks() {
			n++
		}
	}
	return n
}

// breaks reports whether the action is a fault, and not a repair.
func (a *Action) breaks() bool { return a.Verb != "heal" && a.Verb != "start" }

// step carries out one action, and undoes it at its time. It calls begun when the next action can
// start.
func (r *run) step(ctx context.Context, p Planned, begun func()) {
	if p.damages() {
		r.corrupt(ctx, p.Action, begun)
		return
	}
	before := r.leadership(ctx, p, begun)
	act, text, err := r.control.do(ctx, p.Action, begun)
	begun()
	r.expect(p, act, before)
	if err != nil {
		// There may be no leader, or the target of a transfer may be down. Record that the fault
		// didn't happen.
		r.say("not done: %s: %v", p.Action, err)
	}
	if act == nil || !p.breaks() {
		if p.Verb == "heal" {
			r.disarmAll()
		}
		switch {
		case err == nil:
			f := history.Fault{Kind: p.Verb, Text: text, Moment: p.breaks()}
			if act != nil {
				f.Nodes = act.Nodes
			}
			r.fault(f)
		case p.breaks():
			r.miss(p.Action, err)
		}
		return
	}
	var crash *armed
	id := 0
	if p.Verb == "crash" {
		r.say("%s", text)
		crash = r.arm(act)
	} else {
		r.say("%s%s", text, p.imitation())
		id = r.rec.Fault(history.Fault{Kind: p.Verb, Text: text, Nodes: act.Nodes})
		r.mu.Lock()
		r.injected = append(r.injected, injected{recorded: id, active: act.ID, text: text})
		r.mu.Unlock()
	}
	if p.For == 0 || !wait.For(ctx, p.For) {
		return // the end of the run heals it
	}
	if len(p.expected) > 0 {
		r.sampleOnce(ctx) // an election may have ended since the last sample
	}
	if err := r.control.Undo(ctx, act); err != nil && ctx.Err() == nil {
		r.say("not healed at once: %s: %v", text, err)
	}
	if crash != nil {
		r.disarm(crash)
		return
	}
	r.fault(history.Fault{Kind: "heal", Text: "healed: " + text, Nodes: act.Nodes, Mends: id})
}

// miss records that an error prevented a planned fault.
func (r *run) miss(a Action, err error) {
	reason := history.NotDone
	if errors.Is(err, errOneEach) || errors.Is(err, errDown) || errors.Is(err, errChanging) || errors.Is(err, errRisky) {
		reason = history.Busy
	}
	r.rec.Missed(history.Missed{Text: a.String(), Why: err.Error(), Reason: reason})
}

// armed is a crash point that was set, with its recorded faults.
type armed struct {
	act *Active

	mu sync.Mutex // guards the fields below
	// faults are the recorded crashes, and seen is the number of nodes in them.
	faults []history.Fault
	seen   int
	over   bool // it was undone
}

func (r *run) arm(act *Active) *armed {
	a := &armed{act: act}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.armed = append(r.armed, a)
	return a
}

func (r *run) armedNow() []*armed {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.armed)
}

// crashes records which nodes have reached a crash point. Only the crash counts as a fault, not
// setting the point.
func (r *run) crashes(a *armed) {
	down := r.control.Crashed(a.act)
	a.mu.Lock()
	defer a.mu.Unlock()
	if fresh := down[a.seen:]; len(fresh) > 0 {
		f := history.Fault{Kind: "crash", Text: fmt.Sprintf("%s crashed %s", strings.Join(fresh, ", "), a.act.Point), Nodes: fresh}
		f.ID = r.fault(f)
		a.faults = append(a.faults, f)
		a.seen = len(down)
	}
}

// disarm records the end of a crash action.
func (r *run) disarm(a *armed) {
	r.mu.Lock()
	r.armed = slices.DeleteFunc(r.armed, func(other *armed) bool { return other == a })
	r.mu.Unlock()
	r.crashes(a)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.over {
		return
	}
	a.over = true
	if len(a.faults) == 0 {
		r.say("undone: %s: no node reached the point", a.act.Text)
		r.rec.Missed(history.Missed{Text: a.act.Action.String(), Why: "no node reached the point", Reason: history.NeverReached})
	}
	for _, f := range a.faults {
		r.fault(history.Fault{Kind: "heal", Text: "healed: " + f.Text, Nodes: f.Nodes, Mends: f.ID})
	}
}

func (r *run) disarmAll() {
	for _, a := range r.armedNow() {
		r.disarm(a)
	}
}

// keep restarts nodes that end by themselves, and records crashes and repairs, until ctx ends.
func (r *run) keep(ctx context.Context) {
	for wait.For(ctx, sampleEvery) {
		for _, a := range r.armedNow() {
			r.crashes(a)
		}
		r.repairs(ctx)
		ended, err := r.control.Revive(ctx)
		if err != nil && ctx.Err() == nil {
			r.say("not restarted at once: %v", err)
		}
		if len(ended) > 0 {
			r.fault(history.Fault{Kind: "restart", Text: strings.Join(ended, ", ") + " had ended by itself; restarted", Nodes: ended, Moment: true})
		}
	}
}

// change carries out a membership change, which may take a while, and updates the clients'
// addresses.
func (r *run) change(ctx context.Context, a Action) {
	op := history.Op{Client: history.Operator, Kind: history.Member, Call: r.rec.Now(), Outcome: history.OK}
	_, text, err := r.control.Do(ctx, a)
	if err != nil {
		r.say("not done: %s: %v", a, err)
		r.miss(a, err)
		if errors.Is(err, errChanging) {
			return
		}
	}
	op.Return = r.rec.Now()
	if err != nil {
		op.Outcome = history.Unknown
		op.Code = err.Error()
	} else {
		r.fault(history.Fault{Kind: "members", Text: text, Moment: true})
	}
	r.rec.Op(op)
	if r.load != nil { // a user's program keeps the addresses that it started with
		r.load.know(r.control.Members())
	}
}
