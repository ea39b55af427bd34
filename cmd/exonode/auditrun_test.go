package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/cmd/exonode/audit/reconcile"
	"github.com/exonode/exonode/test/kit/level"
)

// auditedModule copies testdata/auditrun to a module that uses this repository. It returns the findings that
// comments in it expect, as "file:line rule".
func auditedModule(t *testing.T) (dir string, want []string) {
	t.Helper()
	dir = t.TempDir()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	mod, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Replace(string(mod), "module github.com/exonode/exonode\n", "module example.com/shop\n", 1)
	text += fmt.Sprintf("\nrequire github.com/exonode/exonode v0.0.0\n\nreplace github.com/exonode/exonode => %q\n", root)
	files := map[string]string{"go.mod": text}
	sum, err := os.ReadFile(filepath.Join(root, "go.sum"))
	if err != nil {
		t.Fatal(err)
	}
	files["go.sum"] = string(sum)
	sources, err := filepath.Glob("testdata/auditrun/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range sources {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		base := filepath.Base(name)
		files[base] = string(b)
		for i, line := range strings.Split(string(b), "\n") {
			if _, rule, ok := strings.Cut(line, " // "); ok && !strings.Contains(rule, " ") {
				want = append(want, fmt.Sprintf("%s:%d %s", base, i+1, rule))
			}
		}
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir, want
}

// auditRun audits a module's tests, or those that a pattern selects, and returns the findings as "file:line rule".
func auditRun(t *testing.T, dir, gaps, tests string, status int, flags ...string) []string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "exonode", append(append([]string{"audit", "run", "--json"}, flags...), "--", "go", "test", "-run="+tests, "./...")...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GAPS="+gaps, "GOFLAGS="+os.Getenv("GOFLAGS")+" -mod=mod")
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	_ = cmd.Run() // its status is compared
	if got := cmd.ProcessState.ExitCode(); got != status {
		t.Errorf("exit status %d, want %d", got, status)
	}
	t.Logf("%s", stderr.Bytes())
	var res reconcile.Result
	if err := json.Unmarshal(stdout.Bytes(), &res); err != nil {
		t.Fatalf("%v: %s", err, stdout.Bytes())
	}
	found := map[string]bool{}
	for _, f := range res.Findings {
		t.Logf("%s:%d: %s: %s", f.File, f.Line, f.What, f.Why)
		found[fmt.Sprintf("%s:%d %s", f.File, f.Line, f.Rule)] = true
	}
	return slices.Sorted(maps.Keys(found))
}

// TestAuditRun audits a module whose tests pass. Without its gaps, nothing must be found.
func TestAuditRun(t *testing.T) {
	level.Nightly(t, "audit")
	dir, want := auditedModule(t)
	slices.Sort(want)
	if got := auditRun(t, dir, "", "", 0); len(got) > 0 {
		t.Errorf("findings in a correct program: %q", got)
	}
	// If nothing is denied, nothing was examined.
	auditRun(t, dir, "", "TestUngated$", 5, "--refuse")
	auditRun(t, dir, "", "TestUngatedRefused", 0, "--refuse")
	// The comments also name the one that only --refuse must find.
	accepted, refused := auditRun(t, dir, "1", "", 1), auditRun(t, dir, "1", "", 1, "--refuse")
	refused = slices.DeleteFunc(refused, func(f string) bool { return !strings.HasSuffix(f, " unstopped") })
	if got := slices.Sorted(slices.Values(slices.Concat(accepted, refused))); !slices.Equal(got, want) {
		t.Errorf("findings are\n%s\nand with --refuse\n%s\nwant\n%s", strings.Join(accepted, "\n"), strings.Join(refused, "\n"), strings.Join(want, "\n"))
	}
}
