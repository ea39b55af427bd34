package arch

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/test/kit/releases"
)

// TestManualNamesNoCommit checks that no page names a build by its hash. Users can't tell which of two hashes is newer.
// Pages may have other hexadecimal words, such as the IDs in examples.
func TestManualNamesNoCommit(t *testing.T) {
	t.Chdir("../..")
	pages, err := exec.Command("git", "ls-files", "*.md", ":!*/testdata/*").Output()
	if err != nil || len(pages) == 0 {
		t.Fatalf("found no pages: %v", err)
	}
	history, err := exec.Command("git", "rev-list", "HEAD").Output()
	if err != nil {
		t.Fatal(err)
	}
	commits := "\n" + string(history) + strings.Join(releases.All(), "\n") // a shallow clone lacks the released ones
	hash := regexp.MustCompile(`\b[0-9a-f]{7,40}\b`)
	for page := range strings.FieldsSeq(string(pages)) {
		for _, word := range hash.FindAllString(read(t, page), -1) {
			if strings.Contains(commits, "\n"+word) {
				t.Errorf("%s names the commit %s: name the build by its version, or by its newest rules version", page, word)
			}
		}
	}
}

// TestEveryReleaseIsChecked compares the list of releases with the changelog, the samples and the tests that open them.
func TestEveryReleaseIsChecked(t *testing.T) {
	t.Chdir("../..")
	all := releases.All()
	scripts, _ := filepath.Glob("cmd/exonode/testdata/script/*.txtar")
	for _, commit := range all {
		opens := func(script string) bool { return strings.Contains(read(t, script), "$RELEASED/"+commit) }
		if !slices.ContainsFunc(scripts, opens) {
			t.Errorf("no script in cmd/exonode/testdata/script opens the samples of %s", commit)
		}
		if !strings.Contains(read(t, "test/damage/released_test.go"), `{"`+commit+`", `) {
			t.Errorf("TestReleased in test/damage doesn't start the nodes of %s", commit)
		}
	}
	samples, err := os.ReadDir("cmd/exonode/testdata/released")
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range samples {
		if !slices.Contains(all, dir.Name()) {
			t.Errorf("the samples of %s belong to no listed release", dir.Name())
		}
	}

	// A release can't list its own commit. The first change after it must.
	sections := regexp.MustCompile(`(?m)^## (.*)`).FindAllStringSubmatch(read(t, "CHANGELOG.md"), 2)
	previous := sections[1][1]
	if !strings.Contains(read(t, "test/kit/releases/list.txt"), " "+previous+"\n") {
		t.Errorf("add release %s to test/kit/releases/list.txt, as CONTRIBUTING.md describes", previous)
	}
}
