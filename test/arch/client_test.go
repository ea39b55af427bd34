package arch

import (
	"slices"
	"strings"
	"testing"
)

// These limit the packages outside the standard library that a program gets with package client: ours,
// and those of other modules. Each of them is code that its owner has to review and update.
const maxOwnPackages, maxForeignPackages = 30, 63

// TestClientIsLight checks the number of packages that client needs, and names the heavy ones that
// it must not need.
func TestClientIsLight(t *testing.T) {
	packages := goList(t, nil, "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", module+"client")
	foreign := len(slices.DeleteFunc(slices.Clone(packages), func(p string) bool { return strings.HasPrefix(p, module) }))
	if own := len(packages) - foreign; own > maxOwnPackages || foreign > maxForeignPackages || len(packages) < 10 {
		t.Errorf("client needs %d of our packages and %d of other modules, at most %d and %d are allowed:\n%s",
			own, foreign, maxOwnPackages, maxForeignPackages, strings.Join(packages, "\n"))
	}
	for _, heavy := range []string{module + "catalog", module + "node/server"} {
		if slices.Contains(packages, heavy) {
			t.Errorf("client needs %s: move what it uses to a package without dependencies", heavy)
		}
	}
}

// TestGuardIsLight checks that exoguard, which starts once per tool call, needs nothing that is slow to start.
func TestGuardIsLight(t *testing.T) {
	packages := goList(t, nil, "-deps", module+"cmd/exoguard")
	for _, heavy := range []string{module + "catalog", module + "gates", module + "node/server", module + "cmd/exonode/internal/cli", "github.com/spf13/cobra"} {
		if slices.Contains(packages, heavy) {
			t.Errorf("exoguard needs %s", heavy)
		}
	}
}

// TestClientTestsAreLight checks that the tests of package client need no server. go mod tidy adds what they need to the
// go.sum of each application that imports the client. Tests with a server belong in test/client.
func TestClientTestsAreLight(t *testing.T) {
	packages := goList(t, nil, "-deps", "-test", module+"client")
	if !slices.Contains(packages, "testing") {
		t.Fatalf("the list lacks the tests' imports:\n%s", strings.Join(packages, "\n"))
	}
	for _, heavy := range []string{module + "node/server", module + "fsm", module + "gates"} {
		if slices.Contains(packages, heavy) {
			t.Errorf("the tests of client need %s", heavy)
		}
	}
}
