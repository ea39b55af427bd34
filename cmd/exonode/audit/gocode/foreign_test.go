package gocode

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/test/kit/level"
)

// labels say which changes of a published module can succeed without a checked record. They were written
// before the module was first analysed.
type labels struct {
	Module   string
	Version  string
	Licence  string
	Packages []string
	Audit    string // the module's audit.yaml
	Changes  []struct {
		At     string // file and line
		Gap    bool
		Either bool // it only opens or completes what another change does, so both answers are right
		Entry  string
		Why    string
	}
}

// TestForeign compares the analysis with the labels of published modules, so that the figures in
// docs/go-audit/AUDIT-CODE.md stay true. It downloads them.
func TestForeign(t *testing.T) {
	level.Nightly(t, "audit")
	var known map[string]map[string]string
	decode(t, "testdata/foreign/differences.yaml", &known)
	files, err := filepath.Glob("testdata/foreign/labels/*.yaml")
	if err != nil || len(files) != len(known) {
		t.Fatalf("%d files with labels, and differences of %d modules: %v", len(files), len(known), err)
	}
	for _, file := range files {
		var want labels
		decode(t, file, &want)
		t.Run(want.Module, func(t *testing.T) {
			res, err := Analyse(t.Context(), Config{Dir: download(t, want), Patterns: want.Packages})
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range res.Problems {
				t.Errorf("%s: %s", p.Package, p.Message)
			}
			if diff := gocmp.Diff(known[want.Module], want.differences(t, res)); diff != "" {
				t.Errorf("other differences from the labels than known (-) are found (+):\n%s", diff)
			}
		})
	}
}

// differences lists the gaps that the analysis missed, and its false alarms.
func (l *labels) differences(t *testing.T, res *Result) map[string]string {
	reported := map[string]bool{}
	for _, f := range res.Findings {
		reported[fmt.Sprintf("%s:%d", f.File, f.Line)] = true
	}
	diffs := map[string]string{}
	gaps, found := 0, 0
	for _, c := range l.Changes {
		switch {
		case c.Either:
		case c.Gap && reported[c.At]:
			gaps++
			found++
		case c.Gap:
			gaps++
			diffs[c.At] = "missed"
		case reported[c.At]:
			diffs[c.At] = "false alarm"
		}
		delete(reported, c.At)
	}
	for at := range reported {
		diffs[at] = "false alarm"
	}
	t.Logf("%d gaps, %d found, %d false alarms", gaps, found, len(diffs)-(gaps-found))
	return diffs
}

// download returns a copy of the module with its audit.yaml.
func download(t *testing.T, l labels) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", l.Module+"@"+l.Version)
	cmd.Dir = t.TempDir() // outside this module
	out, err := cmd.Output()
	var cached struct{ Dir, Error string }
	if jsonErr := json.Unmarshal(out, &cached); err != nil || jsonErr != nil {
		t.Fatalf("go mod download: %v %s", err, cached.Error)
	}
	dir := filepath.Join(t.TempDir(), "module")
	if err := os.CopyFS(dir, os.DirFS(cached.Dir)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, configFile), []byte(l.Audit), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func decode(t *testing.T, file string, to any) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	d := yaml.NewDecoder(f)
	d.KnownFields(true)
	if err := d.Decode(to); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
}
