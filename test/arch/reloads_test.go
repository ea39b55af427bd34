package arch

import (
	"go/ast"
	gotypes "go/types"
	"slices"
	"strings"
	"testing"
)

// TestNodeFollowsFilesThroughItsSet checks that a node reads no file of settings past node.Config.Files, which records
// each change in the chain. A set of its own, or none, would bypass that. So would a direct read.
func TestNodeFollowsFilesThroughItsSet(t *testing.T) {
	const nodes = "cmd/exonode/internal/cli/nodes"
	allowed := map[string]string{
		nodes + "/serveconfig.go new(reread.Set)":                    "for the files that a rehearsal ignores",
		"cmd/exonode/internal/cli/hookfile/follow.go smallfile.Text": "called by package reread",
		nodes + "/nextstart.go smallfile.Text":                       "only judges files, whose replacements are recorded",
		"node/forward/file.go smallfile.Text":                        "likewise",
		"internal/network/certfile/certfile.go reread.Load(nil":      "only judges a certificate, whose replacement is recorded",
		"internal/network/idtoken/kubernetes.go smallfile.Text":      "recorded by watchKubernetesAccount",
		"node/clusterfile.go smallfile.Text":                         "read once, or called by package reread",
	}
	folders := []string{
		"node", "internal/bucket", "internal/network/certfile", "internal/network/idtoken",
		"cmd/exonode/internal/cli/hookfile", nodes,
	}
	seen := make(map[string]bool)
	eachFile(t, folders, func(path string, _ []byte, file *ast.File) {
		ast.PreorderStack(file, nil, func(node ast.Node, stack []ast.Node) bool {
			if len(stack) == 0 {
				return true
			}
			use := bypass(node, stack[len(stack)-1])
			seen[path+" "+use] = true
			if use != "" && allowed[path+" "+use] == "" {
				t.Errorf("%s has %s: load the file with the node's reread.Set, and add it to site.allFiles in %s", path, use, nodes)
			}
			return true
		})
	})
	for use := range allowed {
		if !seen[use] {
			t.Errorf("%s is allowed, but doesn't occur", use)
		}
	}
}

// bypass names the way in which an expression may get round a node's set, or returns "".
func bypass(node, parent ast.Node) string {
	expr, ok := node.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	name := gotypes.ExprString(expr)
	call, _ := parent.(*ast.CallExpr)
	_, pointer := parent.(*ast.StarExpr)
	switch {
	case name == "reread.Set" && call != nil:
		return gotypes.ExprString(call)
	case name == "reread.Set" && !pointer, slices.Contains([]string{"smallfile.Text", "smallfile.TextOf"}, name):
		return name
	case name == "reread.Load" && call != nil && strings.HasPrefix(gotypes.ExprString(call), "reread.Load(nil"):
		return "reread.Load(nil"
	}
	return ""
}
