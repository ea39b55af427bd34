package gates_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/celexpr"
)

// TestDocument checks that the tables in docs/govern/GATES.md match the built-in policies.
func TestDocument(t *testing.T) {
	path := filepath.Join("..", "docs", "govern", "GATES.md")
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	text := string(b)
	for name, table := range map[string]string{"thresholds": thresholdsTable(t), "gates": gatesTable(), "kinds": heldList(t), "approvals": approvalsTable(t), "conditions": conditionsList()} {
		begin, end := "<!-- "+name+" -->\n", "<!-- /"+name+" -->"
		before, rest, found := strings.Cut(text, begin)
		_, after, closed := strings.Cut(rest, end)
		if !found || !closed {
			t.Fatalf("%s has no place for table %s", path, name)
		}
		text = before + begin + table + end + after
	}
	if *update {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if diff := gocmp.Diff(string(b), text); diff != "" {
		t.Errorf("%s is stale; write it anew with -update:\n%s", path, diff)
	}
}

func markdown(rows [][]string) string {
	var b strings.Builder
	for i, row := range rows {
		fmt.Fprintf(&b, "| %s |\n", strings.Join(row, " | "))
		if i == 0 {
			b.WriteString(strings.Repeat("| --- ", len(row)) + "|\n")
		}
	}
	return b.String()
}

// thresholdsTable returns a table of the built-in policies' thresholds.
func thresholdsTable(t *testing.T) string {
	rows := [][]string{{"policy", "`elevate`", "`norm`", "`reject`"}}
	for _, env := range environments() {
		p := builtIn(t, env)
		rows = append(rows, []string{string(env), thresholdText(p.Elevate), gates.FormatDecimal(p.Norm), thresholdText(p.Reject)})
	}
	return markdown(rows)
}

// thresholdText returns the scores of e, or just one if they are equal.
func thresholdText(e chain.Effect) string {
	if e == (chain.Effect{e[0], e[0], e[0], e[0], e[0]}) {
		return gates.FormatDecimal(e[0])
	}
	return effectText(e)
}

// gatesTable lists the gates with their effects.
func gatesTable() string {
	var b strings.Builder
	for _, gate := range catalog.Gates() {
		fmt.Fprintf(&b, "%-16s  %s\n", gate.Name, effectText(gate.Effect))
	}
	return "```\n" + b.String() + "```\n"
}

// heldList lists the gates that require approval, and the kinds whose verdict differs from that of
// their gate, by the built-in policies in which they do.
func heldList(t *testing.T) string {
	in := make(map[string][]string)
	ofGate := func(gate catalog.Gate) string {
		return heldText(t, func(p *gates.Policy) chain.Verdict { return evaluate(p, gate, nil) })
	}
	for _, gate := range catalog.Gates() {
		in[ofGate(gate)] = append(in[ofGate(gate)], "`"+gate.Name+"`")
	}
	for _, kind := range catalog.Kinds() {
		gate, gated := catalog.LookupGate(kind.Gate)
		held := heldText(t, func(p *gates.Policy) chain.Verdict {
			return gates.Evaluate(gates.Input{Policy: p, Gate: gate, Workspace: "w", Kind: kind.Name})
		})
		if gated && held != ofGate(gate) {
			in[held] = append(in[held], "`"+kind.Name+"`")
		}
	}
	delete(in, "")
	var b strings.Builder
	for _, held := range slices.Sorted(maps.Keys(in)) {
		fmt.Fprintf(&b, "- %s: %s\n", held, strings.Join(in[held], ", "))
	}
	return b.String()
}

func effectText(e chain.Effect) string {
	var parts []string
	for i, name := range gates.Dimensions() {
		if e[i] > 0 {
			parts = append(parts, name+" "+gates.FormatDecimal(e[i]))
		}
	}
	return strings.Join(parts, ", ")
}

// heldText lists the built-in policies under which an event requires approval. The others
// permit it.
func heldText(t *testing.T, evaluate func(*gates.Policy) chain.Verdict) string {
	var held []string
	for _, env := range environments() {
		switch v := evaluate(builtIn(t, env)); v.Decision {
		case chain.Permit:
		case chain.Escalate:
			held = append(held, string(env))
		default:
			t.Fatalf("the tables have no column for decision %s", v.Decision)
		}
	}
	return strings.Join(held, ", ")
}

// conditionsList lists the names that conditions can use. The schema explains them.
func conditionsList() string {
	var b strings.Builder
	for _, typ := range []string{"string", "int", "bool"} {
		var names []string
		for _, n := range append(celexpr.Variables(), celexpr.Functions()...) {
			if n.Type == typ {
				names = append(names, "`"+n.Name+"`")
			}
		}
		fmt.Fprintf(&b, "- %s: %s\n", typ, strings.Join(names, ", "))
	}
	return b.String()
}

func approvalsTable(t *testing.T) string {
	rows := [][]string{{"request", "approvals", "then waits"}}
	for i, a := range builtIn(t, gates.Production).Approvals {
		name := "all others"
		if selected := a.Gate + a.Kind; selected != "" {
			name = "`" + selected + "`"
		}
		var waits []string
		for _, env := range environments() {
			b := builtIn(t, env).Approvals[i]
			if b.Wait > 0 {
				waits = append(waits, fmt.Sprintf("%s: %s", env, longText(b.Wait)))
			}
			b.Wait = a.Wait
			if !gocmp.Equal(a, b) {
				t.Fatalf("%s has other approvals than production", env)
			}
		}
		rows = append(rows, []string{name, needsText(a.Needs), strings.Join(waits, "; ")})
	}
	return markdown(rows)
}

func needsText(n gates.Needs) string {
	roles := make([]string, len(n.Roles))
	for i, r := range n.Roles {
		roles[i] = string(r)
	}
	text := fmt.Sprintf("%d of %s", n.Count, strings.Join(roles, ", "))
	if len(n.Branches) > 0 {
		text += fmt.Sprintf(", of all %d branches", len(n.Branches))
	}
	return text + ", within " + longText(n.TTL)
}

func longText(d time.Duration) string {
	if days := d / (24 * time.Hour); days > 1 {
		return fmt.Sprintf("%d days", days)
	}
	return fmt.Sprintf("%d h", d/time.Hour)
}
