package arch

import (
	"go/ast"
	"go/token"
	gotypes "go/types"
	"io/fs"
	"os"
	"path"
	"regexp"
	"testing"
)

// readsMessages says how often each file may search, cut or compare a message, by the reason.
var readsMessages = map[string]map[string]int{
	"another project's error has no type": {
		"cmd/exonode/audit/gocode/load.go": 1, "catalog/schema.go": 1, "client/errors.go": 1, "cmd/exonode/internal/cli/run.go": 1,
		"internal/network/idtoken/verify.go": 2, "internal/text/textfile/textfile.go": 1, "internal/text/yamldoc/yamldoc.go": 2, "node/ledger/inspect.go": 1,
		"node/cluster/rafthost/snapshots.go": 1, "internal/network/outbound/httpanswer.go": 1, "node/server/codec.go": 1, "api/otlp/salvage.go": 1,
	},
	"it only shortens a text for people": {
		"api/health/rules.go": 1, "cmd/exonode/audit/gocode/skipped.go": 1, "client/errors.go": 1, "cmd/exoguard/internal/guard/guard.go": 1,
		"cmd/exonode/internal/cli/hookfile/follow.go": 1, "gates/policyfile/values.go": 1, "cmd/exoguard/internal/guard/outage.go": 1,
		"cmd/exonode/internal/cli/audit/findings.go": 1, "node/server/console/ui/views/events-outcome.js": 1,
		"cmd/exonode/internal/cli/cluster/backupresult.go": 1,
	},
	"it looks for the user's command, not for our words": {"cmd/exonode/internal/cli/govern/requestview.go": 1},
	"it only rewords a fixed label for people":           {"node/server/console/ui/wording.js": 1},
	"it looks for a flag, not for our words":             {"cmd/exonode/internal/cli/submit/lines.go": 1},
}

var (
	goSearch  = regexp.MustCompile(`^strings\.(Contains|Has|Cut|Index|LastIndex|Split|Replace|Trim(Prefix|Suffix)|EqualFold)|^fmt\.Sscan|^describe\.Shortened|\.(Match|Find)String`)
	goMessage = regexp.MustCompile(`\.(Error\(\)|(Get)?(Message|Hint|Warning|Summary|Ending|Why)\b)|^hint$`)
	goCompare = regexp.MustCompile(`^"[^"]`) // a text that isn't empty
	// scriptSearch finds the same in JavaScript and Python.
	scriptSearch = regexp.MustCompile(`(\b(message|hint|summary|ending|why|reason)|\bstr\((e|err|error)\)|\.args\[0\])\s*\??\.(?i:includes|startswith|endswith|indexof|find|match|search|split|partition|replace)\(` +
		`|(\.test|\.exec|\bre\.\w+)\([^()]*(\.message|\.hint|\bwords|\bstr\((e|err|error))\b|["'] (not )?in (str\((e|err|error)\)|\w+\.(hint|args))` +
		`|\b(message|hint|summary|ending|why|words) [!=]==? "[^"]`)
)

// TestNoCodeReadsMessages checks that programs decide by types, codes and reasons, so that messages can be reworded.
// It doesn't follow a text through variables.
func TestNoCodeReadsMessages(t *testing.T) {
	found := make(map[string][]string)
	eachFile(t, []string{"."}, func(path string, _ []byte, file *ast.File) {
		if within(path, "test") || within(path, "scripts") {
			return
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && len(call.Args) > 0 {
				if f, ok := call.Fun.(*ast.SelectorExpr); ok && goSearch.MatchString(gotypes.ExprString(f)) && goMessage.MatchString(gotypes.ExprString(call.Args[0])) {
					found[path] = append(found[path], gotypes.ExprString(call))
				}
			}
			if b, ok := n.(*ast.BinaryExpr); ok && goCompare.MatchString(gotypes.ExprString(b.Y)) && (b.Op == token.EQL || b.Op == token.NEQ) &&
				goMessage.MatchString(gotypes.ExprString(b.X)) {
				found[path] = append(found[path], gotypes.ExprString(b))
			}
			return true
		})
	})
	root := os.DirFS("../..")
	for _, folder := range []string{"node/server/console/ui", "client/web", "js/src", "python/exonode"} {
		err := fs.WalkDir(root, folder, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(name) != ".js" && path.Ext(name) != ".py" {
				return err
			}
			source, err := fs.ReadFile(root, name)
			if matches := scriptSearch.FindAllString(string(source), -1); matches != nil {
				found[name] = matches
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	allowed := make(map[string]int)
	for _, files := range readsMessages {
		for name, n := range files {
			allowed[name] += n
		}
	}
	for name, n := range allowed {
		if len(found[name]) < n {
			t.Errorf("%s reads %d messages, not %d: correct readsMessages", name, len(found[name]), n)
		}
	}
	for name, code := range found {
		if len(code) > allowed[name] {
			t.Errorf("%s reads %d messages, but may read %d: %q\nuse a typed error, or an api.Reason across the network",
				name, len(code), allowed[name], code)
		}
	}
}
