//level:full

package property

import (
	"errors"
	"flag"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// recorder records a test's output.
type recorder struct {
	rapid.TB
	text   strings.Builder
	failed bool
}

func (r *recorder) Errorf(format string, args ...any) { r.failed = true; r.Logf(format, args...) }
func (r *recorder) Logf(format string, args ...any)   { fmt.Fprintf(&r.text, format+"\n", args...) }
func (r *recorder) Failed() bool                      { return r.failed }
func (r *recorder) FailNow()                          {}

// TestReport checks that a failure is reported in a few lines, one of which is the command to
// repeat it, however much the test draws and logs.
func TestReport(t *testing.T) {
	if err := errors.Join(fixSeed(), flag.Set("rapid.shrinktime", "0s")); err != nil {
		t.Fatal(err)
	}
	for name, fail := range map[string]func(t *rapid.T, b []byte){
		"fatal": func(t *rapid.T, b []byte) { t.Fatalf("the chains differ: %x", b) },
		"lines": func(t *rapid.T, b []byte) { t.Error("the chains differ:" + strings.Repeat("\nTo 1", len(b))) },
		"panic": func(*rapid.T, []byte) { panic("the chains differ") },
	} {
		t.Run(name, func(t *testing.T) {
			r := &recorder{TB: t}
			rapid.Check(&report{TB: r}, func(t *rapid.T) {
				b := rapid.SliceOfN(rapid.Byte(), 3000, 3000).Draw(t, "much")
				fail(t, b)
			})
			got := r.text.String()
			repeat := "go test github.com/exonode/exonode/test/kit/property -run '^TestReport$/^" + name + "$' -rapid.seed=1\n"
			if !r.failed || len(got) > 5000 || strings.Count(got, "the chains differ") == 0 || strings.Count(got, repeat) != 1 {
				t.Errorf("reported are %d bytes:\n%s", len(got), got)
			}
		})
	}
}

// TestInputsRepeat checks that two runs get the same inputs.
func TestInputsRepeat(t *testing.T) {
	var runs [2][]uint64
	for i := range runs {
		Check(t, func(t *rapid.T) { runs[i] = append(runs[i], rapid.Uint64().Draw(t, "n")) })
	}
	if a, b := fmt.Sprint(runs[0]), fmt.Sprint(runs[1]); a != b || len(runs[0]) < 10 {
		t.Errorf("one run has %s, another %s", a, b)
	}
}
