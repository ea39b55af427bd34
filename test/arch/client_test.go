package arch

import (
	"slices"
	"strings"
	"testing"
)

// maxClientPackages limits the packages outside the standard library that a program gets with
// package client. Each of them is code that its owner has to review and update.
const maxClientPackages = 86

// TestClientIsLight checks the number of packages that client needs, and names the heavy ones that
// it must not need.
func TestClientIsLight(t *testing.T) {
	packages := goList(t, nil, "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", module+"client")
	if len(packages) > maxClientPackages || len(packages) < 10 {
		t.Errorf("client needs %d packages outside the standard library, at most %d are allowed:\n%s",
			len(packages), maxClientPackages, strings.Join(packages, "\n"))
	}
	for _, heavy := range []string{module + "catalog", module + "server"} {
		if slices.Contains(packages, heavy) {
			t.Errorf("client needs %s: move what it uses to a package without dependencies", heavy)
		}
	}
}
