package chaos

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/history"
)

func TestMeetings(t *testing.T) {
	const second = time.Second
	fault := func(id int, at time.Duration, kind string) history.Fault {
		return history.Fault{ID: id, At: at, Kind: kind, Text: kind + " happened"}
	}
	measured := func(effect history.Effect) []history.Fault {
		f := fault(1, 15*second, "refuse")
		f.Effect = &effect
		return []history.Fault{f}
	}
	for name, c := range map[string]struct {
		steps        string
		faults       []history.Fault
		missed       []history.Missed
		met          int
		unmet        []UnmetFault
		contradicted int
	}{
		"during the activity": {steps: "kill n1; heal", faults: []history.Fault{fault(1, 15*second, "kill")}, met: 1},
		"still in effect":     {steps: "kill n1", faults: []history.Fault{fault(1, second, "kill"), {At: 11 * second, Kind: "heal", Mends: 1}}, met: 1},
		"after an older heal": {steps: "heal; kill n1", faults: []history.Fault{{At: second, Kind: "heal"}, fault(2, 2*second, "kill")}, met: 1},
		"healed before": {
			steps: "kill n1", faults: []history.Fault{fault(1, second, "kill"), {At: 2 * second, Kind: "heal", Mends: 1}},
			unmet: []UnmetFault{{"kill happened", unmetEarly}},
		},
		"too late, or never begun": {
			steps: "kill n1; kill n2", faults: []history.Fault{fault(1, 21*second, "kill")},
			unmet: []UnmetFault{{"kill happened", unmetLate}, {"kill n2", unmetLate}},
		},
		"not done": {
			steps: "kill leader; kill leader", faults: []history.Fault{fault(1, 15*second, "kill")},
			missed: []history.Missed{{At: 12 * second, Text: "kill leader", Why: "no leader"}},
			met:    1, unmet: []UnmetFault{{"kill leader", "no leader"}},
		},
		"one step crashes two nodes": {
			steps: "crash all before-append; pause n1", faults: []history.Fault{fault(1, 11*second, "crash"), fault(2, 12*second, "crash")},
			met: 1, unmet: []UnmetFault{{"pause n1", unmetLate}},
		},
		"a change of members": {steps: "join", faults: []history.Fault{{At: 15 * second, Kind: "members", Moment: true}}, met: 1},
		"not in the plan":     {faults: []history.Fault{fault(1, 15*second, loseAnswers)}},
		"nothing to lose": {
			steps: "lose-answers all", faults: []history.Fault{fault(1, 0, loseAnswers)},
			unmet: []UnmetFault{{"lose-answers happened", "no answer was lost"}},
		},
		"effective": {steps: "refuse all 503", faults: measured(history.Effect{State: history.Effective}), met: 1},
		"no effect": {
			steps: "refuse all 503", faults: measured(history.Effect{State: history.NoEffect, Text: "no request"}),
			unmet: []UnmetFault{{"refuse happened", "no request"}},
		},
		"contradicted": {
			steps: "refuse all 503", faults: measured(history.Effect{State: history.Contradicted, Text: "a request passed"}),
			unmet: []UnmetFault{{"refuse happened", "a request passed"}}, contradicted: 1,
		},
	} {
		var plan []Planned
		for _, step := range strings.FieldsFunc(c.steps, func(r rune) bool { return r == ';' }) {
			a, err := ParseAction(step)
			if err != nil {
				t.Fatal(err)
			}
			plan = append(plan, Planned{Action: a})
		}
		met, unmet := meetings(plan, &history.History{Faults: c.faults, Missed: c.missed}, activity{first: 10 * second, last: 20 * second})
		if len(met) != c.met || !slices.Equal(unmet, c.unmet) {
			t.Errorf("%s: met %q, but not %q; want %d, and %q", name, met, unmet, c.met, c.unmet)
		}
		if got := contradictedFaults(c.faults); len(got) != c.contradicted {
			t.Errorf("%s: contradicted %q, want %d", name, got, c.contradicted)
		}
	}
}

func TestReadIDs(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ids.txt")
	if _, err := readIDs(path); err == nil {
		t.Error("a missing file was accepted")
	}
	const long = "0b1e6f0c-58a1-4a55-9d0c-3f6d1c1f4e77"
	for name, c := range map[string]struct {
		text string
		want []string // nil means an error
	}{
		"plain":           {"a\nb", []string{"a", "b"}},
		"from Windows":    {"\ufeffa\r\n\r\n b c \r\n", []string{"a", "b c"}},
		"from PowerShell": {"\xff\xfea\x00\r\x00\n\x00", []string{"a"}},
		"a million":       {strings.Repeat(long+"\n", 1e6), slices.Repeat([]string{long}, 1e6)},
		"empty":           {"", nil},
		"blank":           {"\ufeff \r\n\n", nil},
	} {
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		ids, err := readIDs(path)
		if !slices.Equal(ids, c.want) || (err == nil) != (c.want != nil) {
			t.Errorf("%s: read %d IDs, with the error %v; want %d", name, len(ids), err, len(c.want))
		}
	}
}
