package chaos_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/check"
	"github.com/exonode/exonode/chaos/history"
)

func TestBuiltInScenarios(t *testing.T) {
	names := chaos.Scenarios()
	if len(names) == 0 {
		t.Fatal(names)
	}
	for _, name := range names {
		s, err := chaos.LoadScenario(name)
		if err != nil {
			t.Error(err)
			continue
		}
		if _, err := s.Schedule(1); err != nil || s.Title == "" {
			t.Errorf("%s: %q, %v", name, s.Title, err)
		}
	}
}

// TestScenariosRefused checks that impossible scenarios are refused when they are parsed, with the
// field's name.
func TestScenariosRefused(t *testing.T) {
	for text, want := range map[string]string{
		`steps: [{at: 1s, do: partition n1 n9}]`:                    `steps[0].do: partition n1 n9: with 5 nodes, there is no n9`,
		`steps: [{at: 1s, do: kill leader}, {at: 1s, do: kill n6}]`: `steps[1].do: kill n6: with 5 nodes, there is no n6`,
		`steps: [{at: 9s, do: join}, {at: 9s, do: kill n6}]`:        `there is no n6`,
		`steps: [{at: 1s, do: join}, {at: 30s, do: kill n7}]`:       `with 6 nodes, there is no n7`,
		`steps: [{at: 1s, do: kill laeder}]`:                        `"laeder" is neither a node`,
		`steps: [{at: 1s, do: kill n01}]`:                           `"n01" is neither a node`,
		`{nodes: 2, steps: [{at: 1s, do: pause minority}]}`:         `with 2 nodes, there is no minority`,
		`{nodes: 1, steps: [{at: 1s, do: transfer}]}`:               `with 1 node, there is no follower`,
		`{nodes: 1, steps: [{at: 1s, do: slow all 5ms}]}`:           `slow needs two nodes`,
		`steps: [{at: 99m, do: kill leader}]`:                       `steps[0].at is 1h39m0s, but the length is only 1m0s`,
		`steps: [{at: 60s, do: kill leader}]`:                       `steps[0].at`,
		`{nodes: 1, random: {faults: [partition]}}`:                 `random.faults: partition needs at least 2 nodes, but there is only 1`,
		`limits: {least: {foo: 1}}`:                                 `limits.least: "foo" is invalid; use one of append, head, lookup, get, checkpoint, member`,
		"nodes: 3\n---\nnodes: 5\n":                                 `more than one document`,
		"nodes: 3\n---\n{":                                          `more than one document`,
		`limits: {least: {append: -1}}`:                             `limits.least`,
		`{random: {faults: [kill]}, limits: {least: {member: 1}}}`:  `no step or random fault changes the members`,
		`limits: {by_kind: {foo: {silence: 1s}}}`:                   `limits.by_kind: "foo" is invalid; use one of archive, calm, clock, clone-cluster, corrupt, crash`,
		`limits: {by_kind: {replace: {silence: 1s}}}`:               `limits.by_kind: "replace" is invalid`,
		`limits: {overall: {rate: -1}}`:                             `limits: rate`,
		`limits: {overall: {rate: .nan}}`:                           `limits: rate is NaN`,
		`limits: {fault: {rate: .inf}}`:                             `limits: rate is +Inf`,
		`limits: {by_kind: {kill: {silence: 0s}}}`:                  `limits: silence is 0s, want more than 0`,
		`nodes: 0`:                    `nodes is 0, want 1 to 9`,
		`length: 0s`:                  `length is 0s, want more than 0`,
		`limits: {replicas: -1}`:      `limits.replicas`,
		`limits: {lest: {append: 1}}`: `line 1: there is no field "lest"`,
		`steps: [{at: 1s, do: partition n1 n2,n3}]`: `line 1: there is no field "n3"; inside braces, quote a value that contains a comma`,
	} {
		if _, err := chaos.ParseScenario([]byte(text)); !errors.Is(err, chaos.ErrScenario) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\n is %v\n want %s", text, err, want)
		}
	}
	for _, text := range []string{
		`steps: [{at: 1s, do: join}, {at: 30s, do: kill n6}]`,
		`steps: [{at: 1s, every: 20s, do: replace any}, {at: 50s, do: kill n8}]`,
		`steps: [{at: 1s, every: 20s, do: kill n6}, {at: 10s, do: join}]`,
		`{random: {faults: [members]}, steps: [{at: 50s, do: kill n7}]}`,
		`{nodes: 1, random: {faults: [kill, disk, members]}}`,
		`limits: {by_kind: {members: {silence: 1s}, heal: {rate: 1}, calm: {rate: 9}, restart: {rate: 1}, kill: {rate: 1}}}`,
	} {
		if _, err := chaos.ParseScenario([]byte(text)); err != nil {
			t.Errorf("%s is refused: %v", text, err)
		}
	}
}

// TestFewNodes checks that random faults are always possible with the given number of nodes.
func TestFewNodes(t *testing.T) {
	for nodes, never := range map[int]string{1: "partition oneway isolate slow drop reorder throttle transfer follower minority", 2: "minority"} {
		s := &chaos.Scenario{Nodes: nodes, Length: time.Hour, Random: &chaos.Random{Every: 100 * time.Millisecond}}
		plan, err := s.Schedule(7)
		if err != nil || len(plan) < 1000 {
			t.Fatal(len(plan), err)
		}
		for _, p := range plan {
			for _, word := range append(slices.Concat(p.Groups...), p.Verb) {
				if strings.Contains(" "+never+" ", " "+word+" ") {
					t.Fatalf("with %d nodes: %s", nodes, p.Action)
				}
			}
		}
	}
}

func TestSetLength(t *testing.T) {
	s, err := chaos.ParseScenario([]byte(`{length: 1m, steps: [{at: 5s, do: kill any}, {at: 20s, do: kill any}]}`))
	if err != nil {
		t.Fatal(err)
	}
	if dropped := s.SetLength(10 * time.Second); dropped != 1 || len(s.Steps) != 1 || s.Validate() != nil {
		t.Errorf("%d steps dropped, %v left, %v", dropped, s.Steps, s.Validate())
	}
	if dropped := s.SetLength(time.Second); dropped != 1 || s.Breaks() {
		t.Errorf("%d steps dropped, %v left", dropped, s.Steps)
	}
}

// TestWorkloadDefaults checks that missing fields get their defaults, and that an explicit 0 means
// none.
func TestWorkloadDefaults(t *testing.T) {
	all, err := chaos.ParseScenario(nil)
	if err != nil || all.Workload.Writers == 0 || all.Workload.Pause == 0 {
		t.Fatalf("%+v, %v", all, err)
	}
	want := all.Workload
	want.Writers, want.Readers, want.Watches, want.Pause = 0, 0, 0, 0
	s, err := chaos.ParseScenario([]byte(`workload: {writers: 0, readers: 0, watches: 0, pause: 0s}`))
	if err != nil || s.Workload != want {
		t.Errorf("%+v, want %+v, %v", s.Workload, want, err)
	}
}

// TestNoRate checks that a rate of 0 means no minimum, and not the default.
func TestNoRate(t *testing.T) {
	s, err := chaos.ParseScenario([]byte(`limits: {overall: {rate: 0}, fault: {rate: 9}, by_kind: {kill: {rate: 0}}}`))
	if err != nil {
		t.Fatal(err)
	}
	h := &history.History{Length: time.Minute, Faults: []history.Fault{{At: 10 * time.Second, Kind: "kill"}}}
	for at := time.Duration(0); at < h.Length; at += 100 * time.Millisecond {
		if at < 10*time.Second || at%(20*time.Second) == 0 {
			h.Ops = append(h.Ops, history.Op{Kind: history.Append, Outcome: history.OK, Return: at})
		}
	}
	for _, v := range check.All(h, nil, s.Limits) {
		if v.Name == check.Progress && !v.OK {
			t.Errorf("%q", v.Evidence)
		}
	}
}

func FuzzParseScenario(f *testing.F) {
	f.Add([]byte(`{nodes: 3, length: 10s, steps: [{at: 1s, every: 2s, do: "partition n1 n2,n3", for: 1s}], limits: {least: {append: 1}}}`))
	f.Add([]byte(`{nodes: 1, random: {faults: [kill, members], every: 5s}}`))
	f.Add([]byte(`limits: {by_kind: {foo: {rate: 1}}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := chaos.ParseScenario(b)
		if err != nil || s.Length > time.Hour {
			return
		}
		plan, err := s.Schedule(1)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range plan {
			if p.At < 0 || p.At >= s.Length {
				t.Errorf("%s comes at %v of %v", p.Action, p.At, s.Length)
			}
		}
	})
}
