// Package level lets a test say when it runs. CONTRIBUTING.md describes the levels.
//
// Most tests need none of this: they run in make test, and use [testing.Short] to leave their repetitions to make test-full.
// Call a function of this package directly from the test function, since scripts/tests.sh finds the test by that call.
//
// A package can't call a function before it is compiled. So it states its level in a line of one of its test files:
//
//	//level:full     make test leaves the package out, to save the time for compiling and linking it
//	//level:nightly  only a part of .ci/nightly runs the package
//	//race:nightly   only .ci/nightly runs the package with the race detector
//	//race:never     the race detector never runs the package
//	//race:gate      the race detector runs the package, although only its callers start goroutines
package level

import (
	"flag"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
)

// Smoke marks a test with processes or a browser that .ci/run has time for. make smoke runs it.
func Smoke(t *testing.T) {
	t.Helper()
	skipUnlessNamed(t, "make smoke")
}

// Nightly marks a test that only one part of .ci/nightly runs.
func Nightly(t *testing.T, part string) {
	t.Helper()
	skipUnlessNamed(t, ".ci/nightly "+part)
	nightly.Store(t.Name(), true)
}

// nightly has the names of the tests that have called Nightly.
var nightly sync.Map

// IsNightly reports whether a test, or the test that it belongs to, has called Nightly. Such a test may take longer.
func IsNightly(t testing.TB) bool {
	name, _, _ := strings.Cut(t.Name(), "/")
	_, found := nightly.Load(name)
	return found
}

// skipUnlessNamed keeps a test out of a run of its whole package. The flag -run still selects it, except with -short.
func skipUnlessNamed(t *testing.T, command string) {
	t.Helper()
	named := flag.Lookup("test.run").Value.String() != ""
	if !named || testing.Short() {
		t.Skipf("%s runs this test, and so does go test -run %s", command, t.Name())
	}
}

// RaceNightly marks a test that repeats the same steps many times, which takes minutes with the race detector.
// make race leaves it to .ci/nightly. Without the race detector, it runs as usual.
func RaceNightly(t *testing.T) {
	t.Helper()
	if hasRaceDetector() && testing.Short() {
		t.Skip(".ci/nightly race-long runs this test with the race detector")
	}
}

// RaceNever marks a test that is too slow for the race detector even in .ci/nightly.
func RaceNever(t *testing.T) {
	t.Helper()
	if hasRaceDetector() {
		t.Skip("too slow with the race detector")
	}
}

func hasRaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
