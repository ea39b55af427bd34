package cli

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestExitStatuses compares the table with the statuses that the commands' code declares or uses.
func TestExitStatuses(t *testing.T) {
	own, _ := filepath.Glob("*.go")
	below, _ := filepath.Glob("*/*.go")
	number := regexp.MustCompile(`(?:\b[Ee]xit[A-Z]\w* += |WithStatus\(|\b[Ee]xit\()(\d+)`)
	used, listed := map[string]bool{}, map[string]bool{}
	for _, file := range append(own, below...) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range number.FindAllSubmatch(text, -1) {
			if !strings.HasSuffix(file, "_test.go") {
				used[string(m[1])] = true
			}
		}
	}
	var out strings.Builder
	root := new(App).Root()
	root.SetOut(&out)
	root.SetArgs([]string{"exit-status", "--help"})
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}
	help := out.String()
	for _, s := range ExitStatuses {
		listed[fmt.Sprint(s.Status)] = true
		if !strings.Contains(help, fmt.Sprintf("\n  %d ", s.Status)) {
			t.Errorf("the help lacks status %d", s.Status)
		}
	}
	if !maps.Equal(used, listed) {
		t.Errorf("the code has %v, but ExitStatuses has %v", used, listed)
	}
}
