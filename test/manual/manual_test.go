//level:full
//race:nightly

// Package manual runs the commands of the README, the tutorial and the guides as they are written. Each page has a script
// in testdata, which sets up what the page assumes, runs its blocks with the functions of reader.sh, and checks their
// effects. A script has its own network, mounts and processes, so it can use a page's ports and paths.
// If a node still runs when the script ends, `exonode status` must report no alarm.
package manual

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

var binary = flag.String("binary", "", "the exonode `program`; without it, no page is run")

// runElsewhere has the guides that other tests run.
var runElsewhere = map[string]string{
	"break-a-cluster.md":   "e2e/walk_test.go",
	"cloudevents.md":       "integrations/senders_test.go",
	"django.md":            "../python/tests/test_django.py",
	"forward.md":           "integrations/forward_recipes_test.go",
	"import.md":            "integrations/import_recipes_test.go",
	"java.md":              "openapi/java.sh",
	"kinds-by-pattern.md":  "integrations/senders_test.go",
	"kubernetes.md":        "deploy/helm_test.go",
	"opentelemetry.md":     "integrations/senders_test.go",
	"python-postgresql.md": "../python/tests/test_guide.py",
	"query-history.md":     "s3/history_test.go",
	"require-approval.md":  "e2e/govern_walk_test.go",
	"siem.md":              "integrations/siem_test.go",
	"syslog-collectors.md": "integrations/forward_collectors_test.go",
	"typescript.md":        "js/guide.js",
	"webhooks.md":          "integrations/import_recipes_test.go",
}

// TestMain also serves reader.sh, which runs this program to compare output with a file.
func TestMain(m *testing.M) {
	if len(os.Args) != 3 || os.Args[1] != "compare" {
		os.Exit(m.Run())
	}
	shows, err := os.ReadFile(os.Args[2])
	if err == nil {
		output, _ := io.ReadAll(os.Stdin) // less output fails the comparison
		err = compare(string(shows), string(output))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	must(t, err)
	return string(b)
}

func TestPages(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*/[a-z]*.md") // reference pages have names in capitals
	must(t, err)
	for _, page := range append(pages, "../../README.md", "../../docs/start/START.md", "../../docs/apps/EVENTS.md") {
		name := filepath.Base(page)
		t.Run(strings.TrimSuffix(name, ".md"), func(t *testing.T) {
			if test, ok := runElsewhere[name]; ok {
				if !strings.Contains(read(t, "../"+test), name) {
					t.Errorf("test/%s doesn't read this page", test)
				}
				return
			}
			if *binary == "" {
				t.Skip("run .ci/nightly manual")
			}
			if text := read(t, page); strings.Contains(text, "```sh") {
				t.Parallel()
				script := "testdata/" + strings.TrimSuffix(name, ".md") + ".sh"
				for _, b := range follow(t, blocksOf(text), script) {
					t.Errorf("%s doesn't run:\n%s", script, b.text)
				}
			}
		})
	}
}

// TestProcedures follows procedures that need a cluster of their own, or lead through several guides. The first line of
// each script names the guides.
func TestProcedures(t *testing.T) {
	if *binary == "" {
		t.Skip("run .ci/nightly manual")
	}
	scripts, err := filepath.Glob("testdata/procedures/*.sh")
	must(t, err)
	for _, script := range scripts {
		t.Run(strings.TrimSuffix(filepath.Base(script), ".sh"), func(t *testing.T) {
			t.Parallel()
			first, _, _ := strings.Cut(read(t, script), "\n")
			var blocks []block
			for _, guide := range strings.Fields(strings.TrimPrefix(first, "# Guides:")) {
				blocks = append(blocks, blocksOf(read(t, "../../docs/"+guide))...)
			}
			follow(t, blocks, script)
		})
	}
}

// follow runs a script, and returns the blocks of commands that it has left out.
func follow(t *testing.T, blocks []block, script string) (unused []block) {
	dir := t.TempDir()
	file := func(i int, extension string) string { return filepath.Join(dir, strconv.Itoa(100+i)+extension) }
	for i, b := range blocks {
		must(t, os.WriteFile(file(i, ".block"), []byte(b.text), 0o600))
		if b.shows != "" {
			must(t, os.WriteFile(file(i, ".shows"), []byte(b.shows), 0o600))
		}
	}
	here, err := os.Getwd()
	must(t, err)
	self, err := os.Executable()
	must(t, err)
	programs, err := filepath.Abs(filepath.Dir(*binary))
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Minute)
	defer cancel()
	// The script is the first process of its namespace, so its end kills all that it has started.
	cmd := exec.CommandContext(ctx, "unshare", "--net", "--mount", "--pid", "--uts", "--kill-child", "--mount-proc",
		"bash", "-c", `. "$1"; . "$2"; conclude`, "-", filepath.Join(here, "reader.sh"), filepath.Join(here, script))
	cmd.Dir = t.TempDir()
	cmd.Env = []string{
		"PATH=" + programs + ":" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "TMPDIR=" + t.TempDir(), "EXONODE_TIMEOUT=1m",
		"BLOCKS=" + dir, "COMPARE=" + self, "ROOT=" + filepath.Join(here, "..", ".."),
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		logs, _ := filepath.Glob(filepath.Join(dir, "*.log"))
		for _, log := range logs {
			text := read(t, log)
			t.Logf("%s ends with:\n%s", filepath.Base(log), text[max(0, len(text)-1500):])
		}
		t.Fatalf("%v:\n%s", err, out)
	}
	for i, b := range blocks {
		if _, err := os.Stat(file(i, ".used")); err != nil && b.language == "sh" {
			unused = append(unused, b)
		}
	}
	return unused
}
