//level:full
//race:never

package main

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// line returns an event as go test writes it.
func line(action, name, output string) string {
	return fmt.Sprintf(`{"Action":%q,"Package":%q,"Output":%q,"Elapsed":1.5}`+"\n", action, module+name, output)
}

func TestReport(t *testing.T) {
	passes := line("start", "a", "") + line("output", "a", "noise\n") + line("pass", "a", "")
	for _, c := range []struct {
		name, in string
		total    int
		passed   bool
		want     string
	}{
		{"pass", passes, 1, true, "1/1 ok a 1.5s PASS: all 1 packages, in 0s"},
		{"cached", line("output", "a", "ok  \ta\t(cached)\n") + line("pass", "a", ""), 1, true, "1/1 ok a (cached) PASS: all 1 packages, in 0s"},
		{"failure", line("output", "b", "--- FAIL: TestB\n") + passes + line("fail", "b", ""), 2, false,
			"1/2 ok a 1.5s --- FAIL: TestB 2/2 FAIL b 1.5s FAIL: b (1 of 2 packages, in 0s)"},
		{"compiler error", line("build-output", "", "a.go:1: oops\n") + line("fail", "a", ""), 1, false,
			"a.go:1: oops 1/1 FAIL a 1.5s FAIL: a (1 of 1 packages, in 0s)"},
		{"one test's result", `{"Action":"pass","Package":"a","Test":"TestA"}`, 1, false, "FAIL: go test ended after 0 of 1 packages"},
		{"cut short", passes + line("output", "b", "last words\n"), 2, false, "1/2 ok a 1.5s last words FAIL: go test ended after 1 of 2 packages"},
		{"no packages", "go: no such flag\n", 0, false, "go: no such flag FAIL: go test ended after 0 of 0 packages"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var out strings.Builder
				passed := report(strings.NewReader(c.in), &out, c.total)
				if got := strings.Join(strings.Fields(out.String()), " "); passed != c.passed || got != c.want {
					t.Errorf("got %v, %q\nwant %v, %q", passed, got, c.passed, c.want)
				}
			})
		})
	}
}

// TestSlowPackage checks that a slow package holds back no result, and is named while it runs.
func TestSlowPackage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, tests := io.Pipe()
		go func() {
			defer tests.Close()
			<-time.After(patience + time.Second)
			fmt.Fprint(tests, line("start", "slow", ""), line("start", "quick", ""), line("pass", "quick", ""))
			<-time.After(patience + time.Second)
			fmt.Fprint(tests, line("pass", "slow", ""))
		}()
		var out strings.Builder
		report(in, &out, 2)
		want := "still compiling 1/2 ok quick 1.5s still testing slow 2/2 ok slow 1.5s PASS: all 2 packages, in 32s"
		if got := strings.Join(strings.Fields(out.String()), " "); got != want {
			t.Errorf("got %q\nwant %q", got, want)
		}
	})
}
