package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"
)

// offlineNames has what node/datadir may use of the packages below it that can reach the network.
var offlineNames = map[string][]string{
	module + "transport": {
		"Identity", "KeyFile", "LoadIdentity", "CreateIdentity",
		"IncarnationFile", "LoadIncarnation", "CreateIncarnation", "NewIncarnation", "ServerID",
	},
	module + "node/checkpoints": {"DeleteKeys", "KeepLogKey", "ReadLogKey", "Signed", "SignedTrees"},
}

// networkUses returns the imports and names with which a file could use the network. may can't reject them, since
// it allows whatever the packages in a rule may import.
func networkUses(file *ast.File) (uses []string) {
	limited := map[string][]string{}
	for _, spec := range file.Imports {
		imported := strings.Trim(spec.Path.Value, `"`)
		names, isLimited := offlineNames[imported]
		switch {
		case isLimited && spec.Name == nil:
			limited[path.Base(imported)] = names
		case isLimited, within(imported, "net"), imported == "crypto/tls", imported == module+"internal/bucket":
			uses = append(uses, imported)
		}
	}
	for node := range ast.Preorder(file) {
		if selector, ok := node.(*ast.SelectorExpr); ok {
			if pkg, ok := selector.X.(*ast.Ident); ok && limited[pkg.Name] != nil && !slices.Contains(limited[pkg.Name], selector.Sel.Name) {
				uses = append(uses, pkg.Name+"."+selector.Sel.Name)
			}
		}
	}
	return uses
}

// TestDataDirIsOffline checks that node/datadir has no network code of its own. Only the ledger may reach an archive.
func TestDataDirIsOffline(t *testing.T) {
	eachFile(t, []string{"node"}, func(name string, _ []byte, file *ast.File) {
		if within(name, "node/datadir") {
			for _, use := range networkUses(file) {
				t.Errorf("%s uses %s: leave the network to package node, and pass a function in", name, use)
			}
		}
	})
	for planted, want := range map[string]string{
		`import "net"`:                           "net",
		`import "net/http"`:                      "net/http",
		`import peers "` + module + `transport"`: module + "transport",
		`import "` + module + `transport"; var _ = transport.New`:           "transport.New",
		`import "` + module + `node/checkpoints"; var _ = checkpoints.Open`: "checkpoints.Open",
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "planted.go", "package datadir; "+planted, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		if got := networkUses(file); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: found %q, want %s", planted, got, want)
		}
	}
}
