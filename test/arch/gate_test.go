package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// listed returns the names in a variable of the Makefile.
func listed(t *testing.T, variable string) []string {
	line := regexp.MustCompile(`(?m)^` + variable + ` := (.+)`).FindStringSubmatch(read(t, "Makefile"))
	if line == nil {
		t.Fatalf("the Makefile lacks %s", variable)
	}
	return strings.Split(line[1], "|")
}

// TestListedTestsExist checks the tests that the Makefile selects by name. go test passes if a name matches nothing.
func TestListedTestsExist(t *testing.T) {
	t.Chdir("../..")
	for variable, dir := range map[string]string{
		"E2E_SMOKE": "test/e2e", "E2E_LIMITS": "test/e2e", "E2E_REPEATS": "test/e2e", "CONSOLE_SMOKE": "test/console",
	} {
		files, _ := filepath.Glob(dir + "/*_test.go") // the pattern is valid
		for _, name := range listed(t, variable) {
			declares := func(file string) bool { return strings.Contains(read(t, file), "\nfunc "+name+"(") }
			if !slices.ContainsFunc(files, declares) {
				t.Errorf("%s lists %s, which %s lacks", variable, name, dir)
			}
		}
	}
	for _, name := range listed(t, "SCRIPTS_SMOKE") {
		if _, err := os.Stat("cmd/exonode/testdata/e2e/" + name + ".txtar"); err != nil {
			t.Errorf("SCRIPTS_SMOKE: %v", err)
		}
	}
}
