// Package property runs property tests. They check the same inputs each time, unless RAPID_SEED
// says otherwise, and report a failure in a few lines. Only tests may import it.
package property

import (
	"flag"
	"fmt"
	"regexp"
	"runtime/debug"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"
)

// Reports are cut to these sizes, since a test may compare whole chains.
const (
	maxLines = 40
	maxLine  = 500
)

// fixSeed makes runs repeatable, since rapid draws a random seed by default. It also stops rapid
// from writing failing inputs to a file, which later runs would read. The seed is enough to repeat
// a failure.
var fixSeed = sync.OnceValue(func() error {
	if flag.Lookup("rapid.seed").Value.String() == "0" {
		if err := flag.Set("rapid.seed", "1"); err != nil {
			return err
		}
	}
	return flag.Set("rapid.nofailfile", "true")
})

// Check looks for an input for which the property doesn't hold.
func Check(t *testing.T, holds func(*rapid.T)) {
	t.Helper()
	if err := fixSeed(); err != nil {
		t.Fatal(err)
	}
	rapid.Check(&report{TB: t, verbose: testing.Verbose()}, holds)
}

// report shortens what rapid writes about a failure. It leaves out the values that rapid drew, which
// may take many pages; go test -v shows them.
type report struct {
	rapid.TB
	verbose bool
}

// reproduceHint matches rapid's instructions for repeating a failure.
var reproduceHint = regexp.MustCompile(`\nTo (?:try to )?reproduce, specify .*?(-rapid\.seed=\d+).*`)

// Errorf implements rapid.TB. Rapid passes everything that it knows about a failure. It then runs
// the test once more, which logs the test's own messages.
func (r *report) Errorf(format string, args ...any) {
	r.Helper()
	text := strings.TrimSuffix(fmt.Sprintf(format, args...), "Failed test output:")
	if at := reproduceHint.FindStringSubmatchIndex(text); at != nil {
		message := text[:at[0]]
		seed := text[at[2]:at[3]]
		trace := strings.TrimSpace(text[at[1]:])
		text = fmt.Sprintf("%s\nTo reproduce: go test %s -run '^%s$' %s\n%s",
			shorten(message), testedPackage(), strings.ReplaceAll(r.Name(), "/", "$/^"), seed, trace)
	}
	r.TB.Errorf("%s", strings.TrimSpace(text))
}

// Logf implements rapid.TB.
func (r *report) Logf(format string, args ...any) {
	r.Helper()
	if r.verbose {
		r.TB.Logf(format, args...)
	} else if !strings.HasPrefix(format, "[rapid] ") {
		r.TB.Logf("%s", shorten(fmt.Sprintf(format, args...)))
	}
}

// Log implements rapid.TB.
func (r *report) Log(args ...any) {
	r.Helper()
	r.Logf("%s", strings.TrimSuffix(fmt.Sprintln(args...), "\n"))
}

// shorten truncates a long text.
func shorten(text string) string {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if len(line) > maxLine {
			lines[i] = fmt.Sprintf("%s... (%d bytes)", strings.ToValidUTF8(line[:maxLine], ""), len(line))
		}
	}
	if n := len(lines); n > maxLines {
		lines = append(lines[:maxLines], fmt.Sprintf("... (%d lines; go test -v shows all)", n))
	}
	return strings.Join(lines, "\n")
}

// testedPackage returns the import path of the package whose test this is.
func testedPackage() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		return strings.TrimSuffix(info.Path, ".test")
	}
	return "."
}
