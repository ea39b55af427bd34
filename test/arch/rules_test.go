package arch

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
)

// rules holds the tables of imports_test.go.
type rules struct {
	may, foreign map[string][]string
	pure         []string
}

// check returns the violations of the rules, and the mistakes in the rules themselves, sorted.
func (r rules) check(packages graph) []string {
	problems := r.checkTables(packages)
	for pkg, imports := range packages {
		rule := r.ruleOf(pkg)
		if rule == "" {
			problems = append(problems, fmt.Sprintf(
				"%s has no rule: in test/arch/imports_test.go, add `%q: {%s},` to may, and name it in the rule of its lowest user",
				pkg, pkg, r.suggest(imports)))
			continue
		}
		for _, imported := range imports {
			if why := r.forbids(rule, imported); why != "" {
				problems = append(problems, fmt.Sprintf("%s imports %s: %s", pkg, strings.TrimPrefix(imported, module), why))
			}
		}
	}
	slices.Sort(problems)
	return problems
}

// forbids says why the packages of a rule must not have an import. It returns "" if they may.
func (r rules) forbids(rule, imported string) string {
	if pkg, ours := strings.CutPrefix(imported, module); ours {
		switch target := r.ruleOf(pkg); {
		case target == "" || target == rule || r.below(rule)[target]: // check reports a missing rule
			return ""
		case r.below(target)[rule]:
			return fmt.Sprintf("%s is above %s; move what they share below both", target, rule)
		default:
			return fmt.Sprintf("%s is not below %s; if it should be, add it to may[%q]", target, rule, rule)
		}
	}
	if slices.Contains(r.pure, rule) && slices.Contains(impure, imported) {
		return rule + " must be pure"
	}
	for dependency, users := range r.foreign {
		allowed := rule == "test" || slices.ContainsFunc(users, func(user string) bool { return matches(user, rule) })
		if within(imported, dependency) && !allowed {
			return fmt.Sprintf("foreign restricts it to %v", users)
		}
	}
	return ""
}

// checkTables finds cycles in the rules, and names of packages that don't exist.
func (r rules) checkTables(packages graph) (problems []string) {
	used := map[string]bool{}
	for pkg := range packages {
		used[r.ruleOf(pkg)] = true
	}
	known := func(table string, names []string) {
		for _, name := range names {
			if _, ok := r.may[strings.TrimSuffix(name, "/...")]; !ok {
				problems = append(problems, fmt.Sprintf("%s names %s, which has no rule", table, name))
			}
		}
	}
	for rule, lower := range r.may {
		if !used[rule] {
			problems = append(problems, fmt.Sprintf("may[%q] covers no package: remove it", rule))
		}
		if r.below(rule)[rule] {
			problems = append(problems, fmt.Sprintf("may[%q] is part of a cycle", rule))
		}
		known(fmt.Sprintf("may[%q]", rule), lower)
	}
	for dependency, users := range r.foreign {
		known(fmt.Sprintf("foreign[%q]", dependency), users)
	}
	known("pure", r.pure)
	return problems
}

// ruleOf returns the key in may that covers a package, or "" if there is none.
func (r rules) ruleOf(pkg string) string {
	for ; pkg != "."; pkg = path.Dir(pkg) {
		if _, ok := r.may[pkg]; ok {
			return pkg
		}
		if slices.Contains(strings.Split(pkg, "/"), "internal") || within(pkg, "node") {
			break
		}
	}
	return ""
}

// below returns the rules whose packages those of a rule may import.
func (r rules) below(rule string) map[string]bool {
	seen := map[string]bool{}
	for queue := slices.Clone(r.may[rule]); len(queue) > 0; queue = queue[1:] {
		if next := queue[0]; !seen[next] {
			seen[next] = true
			queue = append(queue, r.may[next]...)
		}
	}
	return seen
}

// suggest returns the shortest list for may that allows the imports, as Go source.
func (r rules) suggest(imports []string) string {
	needed, implied := map[string]bool{}, map[string]bool{}
	for _, imported := range imports {
		if pkg, ours := strings.CutPrefix(imported, module); ours {
			if rule := r.ruleOf(pkg); rule != "" {
				pkg = rule
			}
			needed[pkg] = true
			maps.Copy(implied, r.below(pkg))
		}
	}
	var quoted []string
	for _, rule := range slices.Sorted(maps.Keys(needed)) {
		if !implied[rule] {
			quoted = append(quoted, fmt.Sprintf("%q", rule))
		}
	}
	return strings.Join(quoted, ", ")
}

func within(pkg, folder string) bool { return strings.HasPrefix(pkg+"/", folder+"/") }

func matches(pattern, rule string) bool {
	folder, wild := strings.CutSuffix(pattern, "/...")
	return rule == pattern || wild && within(rule, folder)
}

// wantProblem checks that the rules report a problem that contains a text.
func wantProblem(t *testing.T, r rules, packages graph, want string) {
	t.Helper()
	if got := strings.Join(r.check(packages), "\n"); !strings.Contains(got, want) {
		t.Errorf("no problem contains %q:\n%s", want, got)
	}
}

// TestPlantedImports adds one forbidden import at a time to the real packages.
func TestPlantedImports(t *testing.T) {
	actual := readImports(t)
	for _, c := range []struct{ pkg, imported, why string }{
		{"chain", module + "internal/network/framed", "internal/network/framed is above chain"},
		{"chain/receipt", module + "internal/durable", "internal/durable is not below chain"},
		{"internal/durable", module + "node", "node is above internal/durable"},
		{"internal/durable", module + "internal/storage/datadir", "internal/storage/datadir is above internal/durable"},
		{"internal/storage/datadir", module + "discovery", "discovery is not below internal/storage/datadir"},
		{"internal/storage/datadir", module + "membership", "membership is not below internal/storage/datadir"},
		{"internal/storage/datadir", module + "server", "server is not below internal/storage/datadir"},
		{"internal/storage/datadir", "github.com/hashicorp/memberlist", "foreign restricts it"},
		{"node/pipeline", module + "server", "server is not below node/pipeline"},
		{"node/signing", module + "node/checkpoints", "node/checkpoints is above node/signing"},
		{"client", module + "client/clienttest", "client/clienttest is above client"},
		{"client/web/wasm", module + "api", "api is not below client/web/wasm"},
		{"internal/helpers/wait", "github.com/cockroachdb/pebble/v2/vfs", "foreign restricts it"},
		{"gates/facts", "os", "gates must be pure"},
	} {
		planted := maps.Clone(actual)
		planted[c.pkg] = append(slices.Clone(actual[c.pkg]), c.imported)
		wantProblem(t, ourRules, planted, c.pkg+" imports "+strings.TrimPrefix(c.imported, module)+": "+c.why)
	}
}

func TestMistakesInRules(t *testing.T) {
	r := rules{
		may:     map[string][]string{"high": {"internal/low", "typo"}, "internal/low": nil, "gone": nil, "a": {"b"}, "b": {"a"}},
		foreign: map[string][]string{"example.com/x": {"moved/..."}},
		pure:    []string{"renamed"},
	}
	packages := graph{"high/sub": nil, "internal/low": nil, "internal/low/sub": nil, "new": {"os", module + "high/sub", module + "internal/low"}}
	for _, want := range []string{
		"internal/low/sub has no rule",
		"add `\"new\": {\"high\"},` to may",
		`may["gone"] covers no package`,
		`may["a"] is part of a cycle`,
		`may["high"] names typo`,
		`foreign["example.com/x"] names moved/...`,
		"pure names renamed",
	} {
		wantProblem(t, r, packages, want)
	}
}
