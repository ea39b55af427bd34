package chaos

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/history"
)

// A session's scenario has its faults in order, with the nodes that selectors meant.
func TestSessionAsScenario(t *testing.T) {
	_, c := running(t, 3)
	s := newSession(c, nil)
	if _, err := s.script.file(time.Now()); err == nil {
		t.Error("an empty session was saved")
	}
	for _, words := range []string{"partition n1 n2,n3 for 1h", "kill n1,n2", "start n2", "disk all slow 50ms", "heal 1", "heal"} {
		a, err := ParseAction(words)
		if err == nil {
			_, _, err = c.Do(t.Context(), a)
		}
		if err != nil {
			t.Fatal(err)
		}
		s.notice()
	}
	file, err := s.script.file(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "session.yaml")
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	scenario, err := LoadScenario(path)
	if err != nil {
		t.Fatal(err)
	}
	var does []string
	var ends []time.Duration
	for _, st := range scenario.Steps {
		does, ends = append(does, st.Do), append(ends, st.At+st.For)
	}
	if want := []string{"partition n1 n2,n3", "kill n1", "kill n2", "disk all slow 50ms"}; !slices.Equal(does, want) || scenario.Nodes != 3 {
		t.Fatalf("got:\n%s", file)
	}
	if !(ends[2] < scenario.Steps[3].At && ends[2] < ends[0] && ends[0] < ends[1] && ends[1] == ends[3] && ends[3] < scenario.Length) {
		t.Errorf("the faults end in another order:\n%s", file)
	}
}

func TestNewScenarioKeepsOnlyFaultsInEffect(t *testing.T) {
	_, c := running(t, 3)
	s := newSession(c, nil)
	for _, words := range []string{"isolate n1", "heal", "kill n3"} {
		mustDo(t, c, words)
		s.notice()
	}
	if _, err := s.once(t.Context(), "a", newScenario); err != nil {
		t.Fatal(err)
	}
	file, err := s.script.file(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	scenario, err := ParseScenario(file)
	if err != nil || len(scenario.Steps) != 1 || scenario.Steps[0].Do != "kill n3" {
		t.Errorf("got %v:\n%s", err, file)
	}
}

// TestSessionKeepsRoles saves a session in which n1 led, and plays it on a cluster in which n3 leads.
func TestSessionKeepsRoles(t *testing.T) {
	_, c := running(t, 3)
	s := newSession(c, nil)
	for _, words := range []string{"isolate n1", "heal", "partition n1,n2 n3", "heal", "kill n3", "heal", "kill n2,n1", "disk n1 hang"} {
		c.leader = "n1"
		mustDo(t, c, words)
		s.notice()
	}
	file, err := s.script.file(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	scenario, err := ParseScenario(file)
	if err != nil {
		t.Fatal(err)
	}
	plan, err := scenario.Schedule(1)
	if err != nil {
		t.Fatal(err)
	}
	_, replay := fake(t, 3)
	var names recasting
	var got []string
	for _, p := range plan {
		got = append(got, names.apply(replay, p, "n3").Action.String())
	}
	// The last step came right after the leader's death, so it means that node, and not the next leader.
	if want := []string{"isolate leader", "partition n3,n2 n1", "kill n1", "kill leader", "kill n2", "disk n3 hang"}; !slices.Equal(got, want) {
		t.Errorf("got %q from:\n%s", got, file)
	}
}

// A node that a fault has hit keeps its name, or a later step would miss it.
func TestRolesStayDuringFaults(t *testing.T) {
	_, c := running(t, 3)
	mustDo(t, c, "slow n2 1ms")
	p := planned(t, "kill n2", 0)
	p.leader = "n1"
	if got := new(recasting).apply(c, p, "n2").Action.String(); got != "kill n2" {
		t.Error(got)
	}
}

func TestLongSessionStaysSmall(t *testing.T) {
	s, c, now := script{nodes: 3}, timeline{}, time.Now()
	isolate, _ := ParseAction("isolate n1")
	for id := 1; id <= 2*maxSteps; id++ {
		c.add(s.follow(now, []Active{{Action: isolate, ID: id, groups: isolate.Groups, since: now}}, nil)...)
		c.observe(now, history.Sample{Nodes: []history.NodeSample{{Name: "n1", Up: id%2 == 0}}})
		now = now.Add(time.Hour)
	}
	if len(s.steps) != maxSteps || len(c.moments) != maxMoments || len(c.states["n1"]) > 2 {
		t.Errorf("%d steps, %d moments, %d states", len(s.steps), len(c.moments), len(c.states["n1"]))
	}
	file, err := s.file(now)
	if want := fmt.Sprintf("length: %v\n", leadIn+maxSteps*longestWait+leadOut); err != nil || !strings.Contains(string(file), want) {
		t.Errorf("%v; want %s in:\n%.300s", err, want, file)
	}
}

// The node that passes a request on may die of it. The action completes, and a retry doesn't repeat it.
func TestActionOutlivesItsCaller(t *testing.T) {
	l, c := running(t, 3)
	s := newSession(c, nil)
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	for _, ctx := range []context.Context{gone, t.Context()} {
		if text, err := s.once(ctx, "a", "kill n1"); err != nil || text != "n1 killed" || l.Running("n1") || len(c.Active()) != 1 {
			t.Errorf("%q, %v; faults: %v", text, err, c.Active())
		}
	}
	if _, err := s.once(t.Context(), "a", "kill n2"); err == nil || !l.Running("n2") {
		t.Errorf("another action with the same ID: %v", err)
	}
	for range 2 {
		if _, err := s.once(t.Context(), "", "isolate n2"); err != nil {
			t.Fatal(err)
		}
	}
	if got := s.live().Faults; len(got) != 3 {
		t.Errorf("actions without an ID were taken for retries: %v", got)
	}
}

func TestProbesNeedAWatcher(t *testing.T) {
	_, c := fake(t, 1)
	s := newSession(c, nil)
	s.probes.turn(true)
	s.live()
	if !s.attended(s.watched.Add(watchedFor-1)) || !s.live().Probes.On {
		t.Error("the probes stopped while somebody watched")
	}
	if s.attended(s.watched.Add(watchedFor)) || s.live().Probes.On || !s.live().Probes.Unwatched {
		t.Error("the probes continue although nobody watches")
	}
}

func TestTimeline(t *testing.T) {
	// Each word is a node: its leader and term, or its state.
	var c timeline
	for i, line := range []string{"n1/2 n1/2 n1/2", "n1/2 -/2 n1/2", "n1/2 -/2 -/2", "-/2 n3/3 n3/3", "-/2 silent n3/3", "-/2 silent n3/3", "n3/3 n3/3 n3/3", "n3/3 n3/3 down", "n1/4 n1/4 n1/4"} {
		var s history.Sample
		for k, word := range strings.Fields(line) {
			n := history.NodeSample{Name: fmt.Sprint("n", k+1), Up: word != "down"}
			if leader, term, ok := strings.Cut(word, "/"); ok {
				n.Answered, n.Leader, n.Leads, n.Term = true, strings.Trim(leader, "-"), leader == n.Name, uint64(term[0]-'0')
			}
			s.Nodes = append(s.Nodes, n)
		}
		c.observe(time.Unix(int64(i), 0), s)
	}
	if states := c.states["n2"]; len(states) < 4 || states[3] != (StateSince{stateSilent, time.Unix(5, 0)}) {
		t.Errorf("n2 isn't silent from its second missed sample on: %v", states)
	}
	var got []string
	for _, m := range c.moments {
		got = append(got, m.Text)
	}
	want := []string{
		"n1 leads in term 2", "n2 and n3 have no leader", "n1 steps down", "n3 is elected leader for term 3", "n2 follows the leader",
		"n1 follows the leader", "n1 is elected leader for term 4", "n3 follows the leader",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
