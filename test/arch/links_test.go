package arch

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	markdownLink = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.+)$`)
	notInAnchor  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// TestLinks checks that links between pages lead to existing files and headings.
func TestLinks(t *testing.T) {
	t.Chdir("../..")
	list, err := exec.Command("git", "ls-files", "*.md").Output()
	if err != nil {
		t.Fatal(err)
	}
	links, headings := 0, map[string]map[string]bool{}
	has := func(page, anchor string) bool {
		if headings[page] == nil {
			headings[page] = anchors(read(t, page))
		}
		return headings[page][anchor]
	}
	for _, page := range strings.Fields(string(list)) {
		for _, m := range markdownLink.FindAllStringSubmatch(read(t, page), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			links++
			file, anchor, _ := strings.Cut(m[1], "#")
			target := page
			if file != "" {
				target = filepath.Join(filepath.Dir(page), file)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: %v", page, err)
			} else if anchor != "" && !has(target, anchor) {
				t.Errorf("%s: %s has no heading #%s", page, target, anchor)
			}
		}
	}
	if links < 50 {
		t.Errorf("found only %d links", links)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// anchors returns the anchors that GitHub gives a page's headings.
func anchors(page string) map[string]bool {
	found := make(map[string]bool)
	for _, m := range heading.FindAllStringSubmatch(page, -1) {
		text := strings.ToLower(notInAnchor.ReplaceAllString(m[1], ""))
		found[strings.ReplaceAll(text, " ", "-")] = true
	}
	return found
}

// TestRPCsAreListed checks that docs/API.md names every RPC.
func TestRPCsAreListed(t *testing.T) {
	page, err := os.ReadFile("../../docs/API.md")
	if err != nil {
		t.Fatal(err)
	}
	schemas, err := filepath.Glob("../../api/exonode/v1/*.proto")
	if err != nil || len(schemas) == 0 {
		t.Fatalf("found no schemas: %v", err)
	}
	for _, path := range schemas {
		schema, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, rpc := range regexp.MustCompile(`(?m)^ +rpc (\w+)\(`).FindAllSubmatch(schema, -1) {
			if !bytes.Contains(page, fmt.Appendf(nil, "`%s`", rpc[1])) {
				t.Errorf("add the RPC %s to its service's row in docs/API.md", rpc[1])
			}
		}
	}
}
