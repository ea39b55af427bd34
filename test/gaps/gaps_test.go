//level:nightly

package main

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	audit "github.com/exonode/exonode/cmd/exonode/audit/gocode"

	"github.com/exonode/exonode/test/kit/level"
)

var seeds = flag.String("seeds", "", "audit the copies for these `seeds`, such as 1-20")

// TestPlant checks that there is room for all gaps, and that a seed always gives the same ones.
func TestPlant(t *testing.T) {
	k, err := readKernel("../..")
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(10) {
		copies, err := k.plant(seed)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if again, err := k.plant(seed); err != nil || !reflect.DeepEqual(copies, again) {
			t.Errorf("seed %d gives other gaps the second time (%v)", seed, err)
		}
	}
}

// The tests of the kernel that use package clienttest.
var tests = strings.Fields("-- go test -vet=off -ldflags=-s -short -run TestOperations .")

// commands are the arguments of `exonode audit` that answer each question.
var commands = map[string][]string{
	code:  {"code", "--json"},
	runs:  append([]string{"run", "--json"}, tests...),
	gates: append([]string{"run", "--refuse", "--json"}, tests...),
}

// TestAudit runs the audit commands on the copies. They must find each gap, and nothing else.
func TestAudit(t *testing.T) {
	level.Nightly(t, "gaps")
	var first, last uint64
	if *seeds == "" {
		t.Skip(".ci/nightly gaps runs it")
	} else if _, err := fmt.Sscanf(*seeds, "%d-%d", &first, &last); err != nil {
		t.Fatalf("seeds %q: want two numbers, such as 1-20", *seeds)
	}
	k, err := readKernel("../..")
	if err != nil {
		t.Fatal(err)
	}
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel() // the tests with gaps wait for entries most of the time
			copies, err := k.plant(seed)
			if err != nil {
				t.Fatal(err)
			}
			for _, c := range copies {
				dir := filepath.Join(t.TempDir(), c.name)
				if err := c.files.write(dir); err != nil {
					t.Fatal(err)
				}
				for question, args := range commands {
					asked := slices.ContainsFunc(c.gaps, func(g gap) bool { return g.Question == question })
					// The kernel's tests also refuse each operation themselves, so one seed is enough for the rest.
					if seed == first && (asked || c.gaps == nil) || asked && question != gates {
						c.compare(t, question, findings(t, dir, args))
					}
				}
			}
		})
	}
}

// findings returns the findings of an audit command.
func findings(t *testing.T, dir string, args []string) []audit.Finding {
	t.Helper()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "exonode", append([]string{"audit"}, args...)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &stdout, &stderr
	failed := cmd.Run() // also if there are findings
	var report audit.Result
	if err := json.Unmarshal(stdout.Bytes(), &report); err != nil || len(report.Problems) > 0 {
		t.Fatalf("audit %v: %v, %v, %v\n%s", args, failed, err, report.Problems, &stderr)
	}
	return report.Findings
}

// compare reports gaps without a finding, and findings without a gap.
func (c *planted) compare(t *testing.T, question string, findings []audit.Finding) {
	t.Helper()
	for _, g := range c.gaps {
		if !slices.ContainsFunc(findings, func(f audit.Finding) bool { return g.isAt(f) && (g.Question == gates) == (f.Rule == audit.Unstopped) }) {
			t.Errorf("%s, question %s: not found: %s in %s (%s)", c.name, question, g.Mistake, g.Func, g.Kind)
		}
	}
	for _, f := range findings {
		if !slices.ContainsFunc(c.gaps, func(g gap) bool { return g.isAt(f) }) {
			t.Errorf("%s, question %s: reported without a gap: %+v", c.name, question, f)
		}
	}
}

// isAt reports whether a finding names the kind of the missing entry, or a line of the operation's function.
func (g gap) isAt(f audit.Finding) bool {
	for word := range strings.FieldsSeq(f.Why) {
		if strings.Trim(word, ".,") == g.Kind {
			return true
		}
	}
	return slices.ContainsFunc(append(f.Path, audit.Step{Position: f.Position}), func(s audit.Step) bool {
		return s.File == g.File && g.Line <= s.Line && s.Line <= g.EndLine
	})
}
