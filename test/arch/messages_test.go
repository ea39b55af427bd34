package arch

import (
	"go/ast"
	gotypes "go/types"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// readsMessages lists the files that may search or cut the text of an error, by the reason.
var readsMessages = map[string][]string{
	"older nodes send only sentences": {"api/oldnodes.go", "node/oldnodes.go", "server/console/ui/oldnodes.js"},
	"another project's error has no type": {
		"audit/source/load.go", "catalog/schema.go", "client/errors.go", "cmd/exonode/internal/cli/run.go", "internal/idtoken/verify.go",
		"internal/plaintext/plaintext.go", "internal/yamldoc/yamldoc.go", "ledger/inspect.go", "node/snapshots.go",
		"node/webhook/endpoint.go", "server/codec.go", "server/otlp/salvage.go",
	},
	"it only shortens a text for people": {
		"api/health/rules.go", "audit/source/skipped.go", "client/errors.go", "cmd/exoguard/internal/guard/guard.go",
		"cmd/exonode/internal/cli/hookfile/follow.go", "gates/policyfile/values.go",
	},
}

var (
	goSearch  = regexp.MustCompile(`^strings\.(Contains|Has|Cut|Index|LastIndex|Split|Replace|Trim(Prefix|Suffix)|EqualFold)|^fmt\.Sscan|\.(Match|Find)String`)
	goMessage = regexp.MustCompile(`\.(Error\(\)|(Get)?(Message|Hint|Warning)\b)`)
	// scriptSearch finds the same in JavaScript and Python.
	scriptSearch = regexp.MustCompile(`(\b(message|hint)|\bstr\((e|err|error)\)|\.args\[0\])\??\.(?i:includes|startswith|endswith|indexof|find|match|search|split|partition|replace)\(` +
		`|(\.test|\.exec|\bre\.\w+)\([^()]*(\.message|\.hint|\bstr\((e|err|error))\b|["'] (not )?in (str\((e|err|error)\)|\w+\.(hint|args))`)
)

// TestNoCodeReadsMessages checks that programs decide by types, codes and reasons, so that messages can be reworded.
// It doesn't follow a text through variables.
func TestNoCodeReadsMessages(t *testing.T) {
	found := make(map[string]string)
	eachFile(t, []string{"."}, func(path string, _ []byte, file *ast.File) {
		if within(path, "test") || within(path, "scripts") {
			return
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && len(call.Args) > 0 {
				if f, ok := call.Fun.(*ast.SelectorExpr); ok && goSearch.MatchString(gotypes.ExprString(f)) && goMessage.MatchString(gotypes.ExprString(call.Args[0])) {
					found[path] = gotypes.ExprString(call)
				}
			}
			return true
		})
	})
	root := os.DirFS("../..")
	for _, folder := range []string{"server/console/ui", "client/web", "python/exonode"} {
		err := fs.WalkDir(root, folder, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(name) != ".js" && path.Ext(name) != ".py" {
				return err
			}
			source, err := fs.ReadFile(root, name)
			if match := scriptSearch.Find(source); match != nil {
				found[name] = string(match)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	allowed := slices.Concat(slices.Collect(maps.Values(readsMessages))...)
	for _, name := range allowed {
		if found[name] == "" {
			t.Errorf("%s reads no message: remove it from readsMessages", name)
		}
	}
	for name, code := range found {
		if !slices.Contains(allowed, name) {
			t.Errorf("%s reads a message: %s\nuse a typed error, or an api.Reason across the network", name, strings.TrimSpace(code))
		}
	}
}
