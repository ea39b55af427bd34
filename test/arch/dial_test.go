package arch

import (
	"go/ast"
	gotypes "go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// mayDial lists the files and folders that open connections without internal/network/outbound, and why a silence can't mislead them.
var mayDial = map[string]string{
	"internal/network/outbound": "it enforces the rule",
	"transport":                 "peers have their own protocol, which enforces the rule",
	"membership":                "gossip uses each connection once",

	"node/forward/syslog.go":              "one connection per batch",
	"bridge/relay/listen.go":              "only finds out whether a local socket is in use",
	"cmd/exonode/internal/cli/connect.go": "only finds out whether an address refuses connections",

	"internal/faults/backlog.go": "only fills the node's own backlog",
	"chaos":                      "reaches only the nodes that it has started",
	"test":                       "for tests",
}

// dials matches the names that open connections, or use net/http's own transport.
var dials = regexp.MustCompile(`^((net|tls)\.Dial\w*|http\.(DefaultTransport|DefaultClient|Get|Head|Post|PostForm)|` +
	`httputil\.(NewSingleHost)?ReverseProxy|http2\.Transport|grpc\.(Dial\w*|NewClient))$`)

// TestOnlyOutboundDials enforces that the attempt after a silence uses a new connection.
func TestOnlyOutboundDials(t *testing.T) {
	used := make(map[string]bool)
	eachFile(t, []string{"."}, func(path string, _ []byte, file *ast.File) {
		found := bypasses(file)
		for place := range mayDial {
			if len(found) > 0 && within(path, place) {
				used[place] = true
				return
			}
		}
		for _, what := range found {
			t.Errorf("%s uses %s: get a transport from internal/network/outbound", path, what)
		}
	})
	for place := range mayDial {
		if !used[place] {
			t.Errorf("%s doesn't dial: remove it from mayDial", place)
		}
	}
}

// bypasses returns the ways in which a file can connect without internal/network/outbound.
func bypasses(file *ast.File) (found []string) {
	harmless := make(map[ast.Expr]bool) // mentions of a type that make no unprotected value
	for node := range ast.Preorder(file) {
		switch n := node.(type) {
		case *ast.StarExpr:
			harmless[n.X] = true
		case *ast.CompositeLit:
			harmless[n.Type] = n.Type != nil && gotypes.ExprString(n.Type) == "http.Client" && slices.ContainsFunc(n.Elts, setsTransport)
		case *ast.CallExpr:
			exports := gotypes.ExprString(n.Fun) == "otlptracehttp.New"
			if exports && !strings.Contains(gotypes.ExprString(n), "otlptracehttp.WithHTTPClient(") {
				found = append(found, "the exporter's own client")
			}
		case *ast.SelectorExpr:
			name := gotypes.ExprString(n)
			makesValue := (name == "http.Client" || name == "http.Transport") && !harmless[n]
			if makesValue || dials.MatchString(name) {
				found = append(found, name)
			}
		}
	}
	return found
}

func setsTransport(element ast.Expr) bool {
	field, ok := element.(*ast.KeyValueExpr)
	return ok && gotypes.ExprString(field.Key) == "Transport" && gotypes.ExprString(field.Value) != "nil"
}
