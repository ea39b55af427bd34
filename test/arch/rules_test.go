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
	layers         map[string][][]string
	walls, foreign map[string][]string
	pure           []string
}

// generator writes the catalog's tables. It lies in a pure folder, but no package imports it.
const generator = "catalog/internal/gen"

// check returns the violations of the rules, and the mistakes in the rules themselves, sorted.
func (r rules) check(packages graph) []string {
	problems := slices.Concat(r.checkTables(packages), r.checkWalls(packages))
	for pkg, imports := range packages {
		for _, imported := range imports {
			if why := r.forbids(pkg, imported); why != "" {
				problems = append(problems, fmt.Sprintf("%s imports %s: %s", pkg, strings.TrimPrefix(imported, module), why))
			}
		}
	}
	slices.Sort(problems)
	return slices.Compact(problems)
}

// forbids says why a package must not have an import. It returns "" if it may.
func (r rules) forbids(pkg, imported string) string {
	target, ours := strings.CutPrefix(imported, module)
	if ours {
		if why := r.againstLayers(pkg, target); why != "" {
			return why
		}
	}
	isImpure := slices.Contains(impure, imported) || ours && !withinAny(target, r.pure)
	if isImpure && withinAny(pkg, r.pure) && pkg != generator {
		return "it must be pure"
	}
	for dependency, users := range r.foreign {
		if within(imported, dependency) && !within(pkg, "test") && !withinAny(pkg, users) {
			return fmt.Sprintf("foreign restricts it to %v", users)
		}
	}
	return ""
}

// againstLayers says why the layers forbid an import of one of our packages. It returns "" if they allow it.
func (r rules) againstLayers(pkg, target string) string {
	for folder := range r.layers {
		from, to := subfolder(folder, pkg), subfolder(folder, target)
		if from != "" && to != "" && from != to && r.row(folder, from) >= r.row(folder, to) {
			return fmt.Sprintf("%s is not below %s; move what they share below both", path.Join(folder, to), path.Join(folder, from))
		}
	}
	return ""
}

// row returns the position of a subfolder in its folder's layers, or -1.
func (r rules) row(folder, sub string) int {
	return slices.IndexFunc(r.layers[folder], func(row []string) bool { return slices.Contains(row, sub) })
}

// subfolder returns the subfolder of folder that has a package: "." for the folder's own package, and "" for one elsewhere.
func subfolder(folder, pkg string) string {
	if pkg == folder {
		return "."
	}
	rest, inside := strings.CutPrefix(pkg, folder+"/")
	if !inside && folder != "." {
		return ""
	}
	first, _, _ := strings.Cut(rest, "/")
	return first
}

// checkWalls finds the packages that need something behind their wall.
func (r rules) checkWalls(packages graph) (problems []string) {
	for pkg, forbidden := range r.walls {
		seen := map[string]bool{}
		for queue := []string{pkg}; len(queue) > 0; queue = queue[1:] {
			for _, imported := range packages[queue[0]] {
				next, ours := strings.CutPrefix(imported, module)
				switch {
				case !ours || seen[next]:
				case withinAny(next, forbidden):
					problems = append(problems, fmt.Sprintf("%s imports %s: walls keeps that from %s", queue[0], next, pkg))
				default:
					seen[next] = true
					queue = append(queue, next)
				}
			}
		}
	}
	return problems
}

// checkTables finds the folders that the layers lack, and names of folders that don't exist.
func (r rules) checkTables(packages graph) (problems []string) {
	all := slices.Collect(maps.Keys(packages))
	known := func(table string, folders ...string) {
		for _, folder := range folders {
			if !slices.ContainsFunc(all, func(pkg string) bool { return within(pkg, folder) }) {
				problems = append(problems, fmt.Sprintf("%s names %s, which has no package", table, folder))
			}
		}
	}
	for folder, rows := range r.layers {
		for _, sub := range slices.Concat(rows...) {
			known("layers", path.Join(folder, sub))
		}
		for _, pkg := range all {
			if sub := subfolder(folder, pkg); sub != "" && r.row(folder, sub) < 0 {
				problems = append(problems, fmt.Sprintf("%s has no row: move it below its subject, or add it to layers in test/arch/imports_test.go", path.Join(folder, sub)))
			}
		}
	}
	for pkg, forbidden := range r.walls {
		known("walls", pkg)
		known("walls", forbidden...)
	}
	for _, users := range r.foreign {
		known("foreign", users...)
	}
	known("pure", r.pure...)
	return problems
}

func within(pkg, folder string) bool { return strings.HasPrefix(pkg+"/", folder+"/") }

func withinAny(pkg string, folders []string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return within(pkg, folder) })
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
		{"chain", module + "api/framed", "api is not below chain"},
		{"gates", module + "api", "api is not below gates"},
		{"chain/receipt", module + "internal/files/atomicfile", "it must be pure"},
		{"gates/facts", "os", "it must be pure"},
		{"internal/files/atomicfile", module + "chain", "chain is not below internal"},
		{"internal/files/atomicfile", module + "node/datadir", "node is not below internal"},
		{"node/datadir", module + "discovery", "walls keeps that from node/datadir"},
		{"node/raftstore", module + "membership", "walls keeps that from node/datadir"},
		{"node/datadir", module + "node/server", "node/server is not below node/datadir"},
		{"node/datadir", "github.com/hashicorp/memberlist", "foreign restricts it"},
		{"node/pipeline", module + "node/server", "node/server is not below node/pipeline"},
		{"node/acts", module + "node", "node is not below node/acts"},
		{"node/ledger/segments", module + "node/ledger/archive", "node/ledger/archive is not below node/ledger/segments"},
		{"cmd/exonode/internal/cli/audit", module + "cmd/exonode/internal/cli/govern", "cmd/exonode/internal/cli/govern is not below"},
		{"client/clienttest", module + "chaos", "chaos is not below client"},
		{"client/resend", module + "node/embedded", "walls keeps that from client"},
		{"client/web/wasm", module + "api", "walls keeps that from client/web/wasm"},
		{"internal/timing/wait", "github.com/cockroachdb/pebble/v2/vfs", "foreign restricts it"},
	} {
		planted := maps.Clone(actual)
		planted[c.pkg] = append(slices.Clone(actual[c.pkg]), c.imported)
		wantProblem(t, ourRules, planted, c.pkg+" imports "+strings.TrimPrefix(c.imported, module)+": "+c.why)
	}
}

func TestMistakesInRules(t *testing.T) {
	r := rules{
		layers:  map[string][][]string{".": {{"high", "gone"}, {"low"}}, "high": {{"."}}},
		walls:   map[string][]string{"high": {"typo"}},
		foreign: map[string][]string{"example.com/x": {"moved"}},
		pure:    []string{"renamed"},
	}
	packages := graph{"high": nil, "high/sub": nil, "low/sub": nil, "new": nil}
	for _, want := range []string{
		"new has no row",
		"high/sub has no row",
		"layers names gone",
		"walls names typo",
		"foreign names moved",
		"pure names renamed",
	} {
		wantProblem(t, r, packages, want)
	}
}
