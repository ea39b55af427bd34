// Package processes gives tests the program exonode, and clusters of its processes. Use it for what only a process can
// show: signals, real disks and stores, the command line, the lab and packages. Other stories belong in package sim.
package processes

import (
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/exonode/exonode/test/kit/releases"
)

var named = flag.String("binary", "", "exonode `program` to test, with exoguard beside it (default: that of make build)")

// Locate returns the absolute path of the program under test, and builds it unless one is named. Parse the flags first.
var Locate = sync.OnceValues(func() (string, error) {
	if *named == "" {
		return build("build", "bin/exonode")
	}
	if filepath.Base(*named) != "exonode" {
		return "", fmt.Errorf("-binary is %s, but the file must be named exonode, since tests add its directory to PATH", *named)
	}
	return filepath.Abs(*named)
})

// Binary is like Locate, but fails the test on an error.
func Binary(t testing.TB) string {
	t.Helper()
	path, err := Locate()
	must(t, err)
	return path
}

var next = sync.OnceValues(func() (string, error) { return build("next", "bin/exonode-next") })

// Next returns the program of test/kit/next, which supports one more rules version.
func Next(t testing.TB) string {
	t.Helper()
	path, err := next()
	must(t, err)
	return path
}

// Released returns the program of the previous release. It needs the repository's history.
func Released(t testing.TB) string {
	t.Helper()
	file := "bin/released/" + releases.Previous()
	path, err := build(file, file)
	must(t, err)
	return path
}

// building keeps parallel tests from writing a program at the same time.
var building sync.Mutex

// build runs a target of the Makefile, and returns the absolute path of the file that it writes.
func build(target, file string) (string, error) {
	building.Lock()
	defer building.Unlock()
	// The test may belong to a nested module.
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/exonode/exonode").Output()
	if err != nil {
		return "", fmt.Errorf("find exonode's module: %w", err)
	}
	root := strings.TrimSpace(string(out))
	if out, err := exec.Command("make", "-C", root, target, "CGO_ENABLED=0").CombinedOutput(); err != nil {
		return "", fmt.Errorf("make %s: %w\n%s", target, err, out)
	}
	return filepath.Join(root, file), nil
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
