package gocode

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// module writes a small module.
func write(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

const (
	goMod   = "module example.com/m\n\ngo 1.25\n"
	removes = "package %\n\nimport \"os\"\n\nfunc Remove() error { return os.Remove(\"x\") }\n"
)

func TestBrokenPackage(t *testing.T) {
	dir := write(t, map[string]string{
		"go.mod": goMod, "a/a.go": strings.Replace(removes, "%", "a", 1),
		"b/b.go": strings.Replace(removes, "%", "b", 1) + "\nfunc Broken() int { return \"x\" }\n",
		"c/c.go": "package c\n\nimport _ \"example.com/missing\"\n",
		"d/d.go": "package d\n\nfunc {\n",
	})
	res, err := Analyse(t.Context(), Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	if got, want := found(res), []string{"a/a.go:5 gap", "b/b.go:5 gap"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	var packages []string
	for _, p := range res.Problems {
		packages = append(packages, p.Package)
	}
	slices.Sort(packages)
	if want := []string{"example.com/m/b", "example.com/m/c", "example.com/m/d"}; !slices.Equal(packages, want) {
		t.Errorf("problems: %+v", res.Problems)
	}
}

func TestNoModule(t *testing.T) {
	if _, err := Analyse(t.Context(), Config{Dir: t.TempDir()}); !errors.Is(err, ErrNoModule) {
		t.Error(err)
	}
	dir := write(t, map[string]string{"go.mod": goMod})
	if _, err := Analyse(t.Context(), Config{Dir: dir}); !errors.Is(err, ErrNothing) {
		t.Error(err)
	}
	t.Setenv("PATH", t.TempDir())
	if _, err := Analyse(t.Context(), Config{Dir: dir}); !errors.Is(err, ErrNoGo) {
		t.Error(err)
	}
}

func TestNewerGo(t *testing.T) {
	for _, text := range []string{
		"go: go.mod requires go >= 1.99 (running go 1.26.8; GOTOOLCHAIN=local)",
		"package requires newer Go version go1.99 (application built with go1.26)",
	} {
		var newer *NewerGoError
		if err := explainGo(text, nil); !errors.As(err, &newer) || newer.Want != "1.99" {
			t.Errorf("%q: got %v", text, err)
		}
	}
	dir := write(t, map[string]string{"go.mod": "module example.com/m\n\ngo 1.99\n", "a.go": strings.Replace(removes, "%", "a", 1)})
	var newer *NewerGoError
	t.Setenv("GOTOOLCHAIN", "local")
	if _, err := Analyse(t.Context(), Config{Dir: dir}); !errors.As(err, &newer) {
		t.Error(err)
	}
}

// TestIDs checks that a finding is recognised although its line moved.
func TestIDs(t *testing.T) {
	code := strings.Replace(removes, "%", "a", 1)
	first, err := Analyse(t.Context(), Config{Dir: write(t, map[string]string{"go.mod": goMod, "a.go": code})})
	if err != nil {
		t.Fatal(err)
	}
	code = strings.Replace(code, "func", "// Remove is older.\nfunc", 1) + "\nfunc Other() error { return os.Remove(\"y\") }\n"
	second, err := Analyse(t.Context(), Config{Dir: write(t, map[string]string{"go.mod": goMod, "a.go": code})})
	if err != nil {
		t.Fatal(err)
	}
	fresh := New(second.Findings, first.Findings)
	if len(second.Findings) != 2 || len(fresh) != 1 || fresh[0].Function != "Other" {
		t.Errorf("new findings: %+v", fresh)
	}
}

// TestUnknownNames checks that a misspelt name in audit.yaml is an error, since it would be without effect.
func TestUnknownNames(t *testing.T) {
	for name, want := range map[string]string{
		"witness: [example.com/m/a.Remov]":                  "nothing is called example.com/m/a.Remov: did you mean example.com/m/a.Remove?",
		"state: [example.com/m/b.Index]":                    "nothing is called example.com/m/b.Index: did you mean example.com/m/a.Index?",
		"changes: [os.File.Wrte]":                           "nothing is called os.File.Wrte: did you mean os.File.Write?",
		"exempt: [{in: ./a ./c/..., reason: x}]":            "nothing is called example.com/m/c/...: did you mean example.com/m/a?",
		"exempt: [{in: ./... ./a.Index ./a, reason: none}]": "",
	} {
		dir := write(t, map[string]string{"go.mod": goMod, "a/a.go": strings.Replace(removes, "%", "a", 1) + "\ntype Index struct{}\n", "audit.yaml": name})
		_, err := Analyse(t.Context(), Config{Dir: dir})
		if want == "" && err != nil || want != "" && (err == nil || err.Error() != "audit.yaml:1: "+want) {
			t.Errorf("%s: got %v, want %s", name, err, want)
		}
	}
}
