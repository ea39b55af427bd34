//race:nightly

package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/faults"
)

// mustDo carries out an action, which must succeed.
func mustDo(t *testing.T, c *Controller, text string) *Active {
	t.Helper()
	a, err := ParseAction(text)
	if err != nil {
		t.Fatal(err)
	}
	act, _, err := c.Do(t.Context(), a)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return act
}

// texts returns the current faults as status shows them.
func texts(c *Controller) (list []string) {
	for _, a := range c.Active() {
		list = append(list, a.Text)
	}
	return list
}

// TestUndoBesideAWaitingAction checks that an action that waits for a leader doesn't delay samples,
// or the healing of other faults.
func TestUndoBesideAWaitingAction(t *testing.T) {
	l, c := running(t, 3)
	killed := mustDo(t, c, "kill n1,n2,n3")
	ctx, cancel := context.WithCancel(t.Context())
	begun, done := make(chan struct{}, 2), make(chan error, 1)
	go func() { // joined by way of done
		_, _, err := c.do(ctx, Action{Verb: "crash", Groups: [][]string{{Leader}}, Point: "before-apply"}, func() { begun <- struct{}{} })
		done <- err
	}()
	<-begun
	c.Sample(t.Context())
	if err := c.Undo(t.Context(), killed); err != nil {
		t.Error(err)
	}
	for _, n := range c.Names() {
		if !l.Running(n) {
			t.Errorf("%s does not run again", n)
		}
	}
	select {
	case err := <-done:
		t.Fatalf("the action has ended (%v): what was undone waited for it", err)
	default:
	}
	cancel()
	if err := <-done; !errors.Is(err, errNoLeader) {
		t.Errorf("the action that waited: %v", err)
	}
}

// TestMajority checks that a majority is more than half of the nodes, and not all if there are more
// than two. A selected minority remains until another one is selected.
func TestMajority(t *testing.T) {
	labs := 20
	if testing.Short() {
		labs = 1
	}
	for nodes, want := range map[int][]int{1: {1}, 2: {2}, 3: {2}, 5: {3, 4}, 7: {4, 5, 6}} {
		for range labs {
			_, c := fake(t, nodes)
			groups, err := c.resolve(&Action{Verb: "kill", Groups: [][]string{{Majority}}}, "")
			if err != nil {
				t.Fatal(err)
			}
			if n := len(groups[0]); !slices.Contains(want, n) {
				t.Errorf("a majority of %d nodes is %v", nodes, groups[0])
			}
		}
	}
	_, c := fake(t, 5)
	draw := func(verb string, group ...string) []string {
		t.Helper()
		groups, err := c.resolve(&Action{Verb: verb, Groups: [][]string{group}}, "")
		if err != nil {
			t.Fatal(err)
		}
		return groups[0]
	}
	if _, err := c.resolve(&Action{Verb: "start", Groups: [][]string{{Minority}}}, ""); !errors.Is(err, ErrAction) {
		t.Errorf("to start a minority that was never drawn: %v", err)
	}
	for range 20 {
		paused := slices.Clone(draw("pause", Minority))
		if got := draw("start", Minority); !slices.Equal(got, paused) {
			t.Errorf("%v were paused, %v are started", paused, got)
		}
		if others := draw("kill", Majority); len(others)+len(paused) != 5 || slices.ContainsFunc(others, func(n string) bool { return slices.Contains(paused, n) }) {
			t.Errorf("of a minority %v the majority is %v", paused, others)
		}
		groups, err := c.resolve(&Action{Verb: "partition", Groups: [][]string{{Majority}, {Minority}}}, "")
		if err != nil || len(groups[0]) < 3 || len(groups[0])+len(groups[1]) != 5 {
			t.Errorf("a majority and a minority: %v, %v", groups, err)
		}
	}
	// After most of the other nodes were removed, the remaining ones are no majority.
	c.minority = []string{"n1", "n2"}
	c.gone["n3"], c.gone["n4"] = true, true
	if got := draw("kill", Majority); len(got) != 2 {
		t.Errorf("the majority of n1, n2 and n5 is %v", got)
	}
}

// TestNoFaultOfThese checks that an action is refused if it would have no effect on the nodes that
// its selectors currently mean.
func TestNoFaultOfThese(t *testing.T) {
	_, c := fake(t, 3)
	for _, a := range []Action{
		{Verb: "partition", Groups: [][]string{{Leader}, {"n1", "n2"}}},
		{Verb: "isolate", Groups: [][]string{{Leader, "n2", "n3"}}},
		{Verb: "oneway", Groups: [][]string{{Leader}, {"n1"}}},
		{Verb: "slow", Groups: [][]string{{Leader}, {"n1"}}, Delay: 1},
		{Verb: "kill", Groups: [][]string{{"n4"}}},
	} {
		if groups, err := c.resolve(&a, "n1"); !errors.Is(err, ErrAction) {
			t.Errorf("%s with leader n1 is %v, %v", a, groups, err)
		}
	}
	if _, err := c.resolve(&Action{Verb: "oneway", Groups: [][]string{{Leader}, {All}}}, "n1"); err != nil {
		t.Error(err)
	}
}

// TestStartedAgain checks that faults end for the nodes that start brings back.
func TestStartedAgain(t *testing.T) {
	l, c := running(t, 3)
	mustDo(t, c, "pause n2")
	mustDo(t, c, "kill n1,n3")
	if s := c.Sample(t.Context()); !s.Nodes[1].Paused || s.Nodes[1].Up || s.Nodes[0].Paused {
		t.Errorf("with n2 paused and n1 killed: %+v", s.Nodes)
	}
	mustDo(t, c, "start n3")
	if got := texts(c); !slices.Equal(got, []string{"n2 paused", "n1 killed"}) {
		t.Errorf("after start n3: %q", got)
	}
	mustDo(t, c, "start all")
	if got := texts(c); len(got) > 0 {
		t.Errorf("after start all: %q", got)
	}
	if !l.Running("n1") || !l.Running("n3") {
		t.Error("n1 and n3 do not run again")
	}
}

// TestLinks checks which links status shows as cut and which as bad. A link that drops everything
// is cut.
func TestLinks(t *testing.T) {
	type links map[string][]string
	first, pair := links{"n1": {"n2", "n3"}, "n2": {"n1"}, "n3": {"n1"}}, links{"n1": {"n2"}, "n2": {"n1"}}
	for _, test := range []struct {
		text     string
		cut, bad links
	}{
		{"drop n1 100%", first, nil},
		{"drop n1 99%", nil, first},
		{"drop n1 n2 100%", pair, nil},
		{"oneway n1 n2", links{"n1": {"n2"}}, nil},
		{"slow n1 n2 100ms", nil, pair},
		{"slow n1 n2,n3 100ms", nil, first},
		{"throttle all 1", nil, links{"n1": {"n2", "n3"}, "n2": {"n1", "n3"}, "n3": {"n1", "n2"}}},
		{"reorder n2 n1 10%", nil, pair},
	} {
		_, c := running(t, 3)
		mustDo(t, c, test.text)
		inBubble(t, c, nil, func(t *testing.T) {
			s := c.Sample(t.Context())
			if !maps.EqualFunc(s.Cut, test.cut, slices.Equal) || !maps.EqualFunc(s.Bad, test.bad, slices.Equal) {
				t.Errorf("%s cuts %v and makes bad %v, want %v and %v", test.text, s.Cut, s.Bad, test.cut, test.bad)
			}
		})
	}
}

// TestPlanOfLinks checks that a node gets the faults of the links on which it sends.
func TestPlanOfLinks(t *testing.T) {
	_, c := running(t, 3)
	mustDo(t, c, "slow n1 n2 100ms")
	mustDo(t, c, "oneway n3 n2")
	delay := faults.Link{Delay: faults.Duration(100 * time.Millisecond)}
	for name, want := range map[string]map[string]faults.Link{
		"n1": {"n2": delay},
		"n2": {"n1": delay, "n3": {Deaf: true}},
		"n3": {"n2": {Cut: true}},
	} {
		if got := c.planOf(name).Links; !maps.Equal(got, want) {
			t.Errorf("%s is told %+v, want %+v", name, got, want)
		}
	}
}

func TestFaultsAddUp(t *testing.T) {
	_, c := running(t, 2)
	for _, text := range []string{"slow n1 100ms 10ms", "slow n1 n2 50ms 5ms", "drop n1 50%", "drop n2 50%", "throttle n1 2000", "throttle n2 1000"} {
		mustDo(t, c, text)
	}
	want := faults.Link{Delay: faults.Duration(150 * time.Millisecond), Jitter: faults.Duration(15 * time.Millisecond), Drop: 0.75, Rate: 1000}
	if got := c.planOf("n2").Links["n1"]; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// TestFaultsReachNewNodes checks that a node has the faults that the words select, before it starts.
func TestFaultsReachNewNodes(t *testing.T) {
	_, c := running(t, 3)
	for _, text := range []string{"slow all 1ms", "partition minority majority", "clock all 1h", "disk n1,n2,n3 slow 1ms", "refuse all 429", "oneway all app", "pause all"} {
		mustDo(t, c, text)
	}
	if _, err := c.add(c.lab.Add); err != nil {
		t.Fatal(err)
	}
	lonely := c.minority[0]
	slow := faults.Link{Delay: faults.Duration(time.Millisecond)}
	want := faults.Plan{Links: map[string]faults.Link{"n1": slow, "n2": slow, "n3": slow, App: {Cut: true}}, Clock: faults.Clock{Offset: faults.Duration(time.Hour)}, Refuse: 429}
	want.Links[lonely] = slow.Plus(faults.Link{Cut: true, Deaf: true})
	for _, name := range []string{"n4", lonely} {
		var got faults.Plan
		b, err := os.ReadFile(filepath.Join(c.lab.Dir(), name+".faults.json"))
		if err != nil || json.Unmarshal(b, &got) != nil {
			t.Fatalf("%s: %v", b, err)
		}
		if name == "n4" && !reflect.DeepEqual(got, want) || name == lonely && got.Links["n4"] != want.Links[lonely] {
			t.Errorf("%s has %+v", name, got)
		}
	}
	if c.paused("n4") {
		t.Error("the new node counts as paused")
	}
}

// TestEveryFaultIsMeasured checks that a fault which a node injects itself can't count without a measurement.
func TestEveryFaultIsMeasured(t *testing.T) {
	_, c := runningLab(t, lab.Config{Nodes: 3, Archive: true})
	examples := map[string][]string{
		"partition": {"n1 n2", "app n1"}, "isolate": {"n1", "app"}, "oneway": {"n1 n2"}, "slow": {"n1 1ms", "app 1ms"}, "drop": {"n1 1%", "app 1%"},
		"reorder": {"n1 1%"}, "throttle": {"n1 1", "app 1"}, "reset": {"app n1"}, loseAnswers: {"n1"}, verbRefuse: {"n1 503"}, hangConnects: {"n1"},
		"disk": {"n1 hang", "n1 eio", "n1 emfile"}, "clock": {"n1 1s"}, verbArchive: {"down", "slow 1s", "full"},
	}
	seenByTheLab := []string{"kill", "pause", "crash", verbRollback, verbCloneCluster}
	for _, verb := range Verbs() {
		if Lasts(verb) && examples[verb] == nil && !slices.Contains(seenByTheLab, verb) {
			t.Errorf("%s has no example", verb)
		}
		for _, words := range examples[verb] {
			act := mustDo(t, c, verb+" "+words)
			if e := c.effects.Effect(act.ID); e == nil || e.State != history.NoEffect {
				t.Errorf("%s %s, on nodes that do nothing: %+v", verb, words, e)
			}
			mustDo(t, c, "heal")
		}
	}
}

// crash kills a node's process as a crash of its own would, and waits until the lab has noticed.
func crash(t *testing.T, l *lab.Lab, name string) {
	t.Helper()
	pid, err := l.PID(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if e := <-l.Ended(); e.Name != name {
		t.Fatalf("%s ended, want %s", e.Name, name)
	}
}

// TestCrashed checks that a crash stays armed until its node reaches the point. A node that ends
// for another reason doesn't count.
func TestCrashed(t *testing.T) {
	l, c := running(t, 3)
	crash(t, l, "n3")
	act := mustDo(t, c, "crash n1,n2,n3 before-append 2")
	if got := texts(c); len(got) != 1 || !strings.HasPrefix(got[0], "armed: ") || len(c.Crashed(act)) > 0 {
		t.Errorf("before anybody comes there: %q", got)
	}
	mustDo(t, c, "kill n2")
	if down := c.Crashed(act); len(down) > 0 {
		t.Errorf("n2 was killed, n3 was down before: %v", down)
	}
	crash(t, l, "n1")
	if got := texts(c); !strings.HasPrefix(got[0], "n1 crashed before-append") || !slices.Equal(c.Crashed(act), []string{"n1"}) {
		t.Errorf("once n1 came there: %q", got)
	}
	// Revive starts n3, which is down for another reason, but not n1.
	if started, err := c.Revive(t.Context()); err != nil || !slices.Equal(started, []string{"n3"}) || !l.Running("n3") || l.Running("n1") {
		t.Errorf("%v are started, %v", started, err)
	}
	// n1 can be started by name, like any node. The crash stays armed on the others.
	mustDo(t, c, "start n1")
	if !l.Running("n1") {
		t.Error("n1 is not started again")
	}
	if err := c.Undo(t.Context(), act); err != nil {
		t.Error(err)
	}
	if !slices.Equal(c.Crashed(act), []string{"n1"}) {
		t.Error("once it is undone nobody remembers the crash")
	}
}

// TestOneFaultEach checks that a second fault of the same disk or clock is refused, since it would
// silently replace the first. A node that is down can't be killed.
func TestOneFaultEach(t *testing.T) {
	_, c := running(t, 3)
	for _, test := range []struct {
		text string
		want error
	}{{"disk n1 slow 30ms raft-log", nil}, {"disk n1 slow 40ms ledger", errOneEach}, {"disk n2 slow 40ms ledger", nil}, {"clock n1 1m", nil}, {"clock n1 2m", errOneEach},
		{"kill n2", nil}, {"pause n2", errDown}, {"kill n2", errDown}, {"kill n1,n2", nil}} {
		a, err := ParseAction(test.text)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := c.Do(t.Context(), a); !errors.Is(err, test.want) {
			t.Errorf("%s: %v", test.text, err)
		}
	}
}

// TestTimeless checks that Timeless is only set once a quorum of the clocks was wrong at the same
// time.
func TestTimeless(t *testing.T) {
	_, c := running(t, 3)
	for _, step := range []struct {
		text string
		want bool
	}{{"clock n1 1h", false}, {"heal", false}, {"clock n2 1h", false}, {"clock n3 -1h", true}, {"heal", true}} {
		mustDo(t, c, step.text)
		if c.Timeless() != step.want {
			t.Errorf("after %s: %v", step.text, !step.want)
		}
	}
}

// TestHealOne checks that healing a fault by its ID, or at the end of its time, leaves the others.
func TestHealOne(t *testing.T) {
	l, c := running(t, 3)
	cut, killed := mustDo(t, c, "partition n1 n2"), mustDo(t, c, "kill n3 for 1h")
	mustDo(t, c, "slow n1 5ms")
	heal := Action{Verb: "heal", Fault: cut.ID}
	if _, text, err := c.Do(t.Context(), heal); err != nil || text != "healed: "+cut.Text || c.linkOf("n1", "n2").Cut {
		t.Errorf("%q, %v, %+v", text, err, c.linkOf("n1", "n2"))
	}
	if _, _, err := c.Do(t.Context(), heal); !errors.Is(err, ErrAction) {
		t.Errorf("healed twice: %v", err)
	}
	if healed, err := c.Expire(t.Context(), killed.since.Add(time.Hour-1)); len(healed) > 0 || err != nil || l.Running("n3") {
		t.Errorf("healed early: %v, %v", healed, err)
	}
	if healed, err := c.Expire(t.Context(), killed.since.Add(time.Hour)); len(healed) != 1 || err != nil || !l.Running("n3") {
		t.Errorf("not healed in time: %v, %v", healed, err)
	}
	if got := texts(c); !slices.Equal(got, []string{"links of n1 are 5ms slower"}) {
		t.Errorf("left: %q", got)
	}
}

// TestAppLinks checks that only actions that name the application affect its links.
func TestAppLinks(t *testing.T) {
	_, c := running(t, 3)
	cut := faults.Link{Cut: true, Deaf: true}
	for text, want := range map[string][2]faults.Link{ // at n1 and n2
		"isolate n1":            {},
		"slow all 5ms":          {},
		"partition n1 n2,n3":    {},
		"partition app n1":      {cut},
		"partition app,n1 n2":   {{}, cut},
		"partition app all":     {cut, cut},
		"isolate app":           {cut, cut},
		"oneway app n1":         {{Deaf: true}},
		"oneway n1 app":         {{Cut: true}},
		"slow app n1 200ms":     {{Delay: faults.Duration(200 * time.Millisecond)}},
		"reset app n2":          {{}, {Reset: true}},
		"throttle app all 1000": {{Rate: 1000}, {Rate: 1000}},
	} {
		mustDo(t, c, text)
		if got := [2]faults.Link{c.planOf("n1").Links[faults.App], c.planOf("n2").Links[faults.App]}; got != want {
			t.Errorf("%s: %+v", text, got)
		}
		if between := c.linkOf("n2", "n3"); strings.Contains(text, App) && between != (faults.Link{}) {
			t.Errorf("%s: n2 to n3 has %+v", text, between)
		}
		mustDo(t, c, "heal")
	}
}

func TestKillHung(t *testing.T) {
	l, c := running(t, 3)
	mustDo(t, c, "disk n1 hang")
	mustDo(t, c, "disk n2 slow 1s")
	c.killHung()
	if l.Running("n1") || !l.Running("n2") {
		t.Errorf("n1 runs: %t, n2 runs: %t; want only n2", l.Running("n1"), l.Running("n2"))
	}
}
