package arch

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/node/upkeep/undelivered"
)

const onlyAlert = "Status never reports it: Prometheus derives it from the history of metrics."

// withoutAdviceTest says why no test follows the advice for a code. A code belongs here only if it needs no operator, or
// if no test can cause it.
var withoutAdviceTest = map[health.Code]string{
	"rejoining":        "It needs no operator.",
	"no_leader":        "It needs no operator: an election ends it.",
	"catching_up":      "It needs no operator.",
	"voter_pending":    "It needs no operator.",
	"finality_delayed": "It needs no operator, until it becomes finality_stalled.",
	"node_warning":     "Only a future build can cause it.",
	"archive_problem":  "Only a future build can cause it.",

	"joining": "It needs no operator.",

	"leader_flapping": onlyAlert,
	"slow_commits":    onlyAlert,
	"slow_disk":       onlyAlert,
	"ledger_replaced": onlyAlert,
	"chain_shrunk":    onlyAlert,
	"scrub_overdue":   onlyAlert,
	"mixed_builds":    onlyAlert,
}

// codeNames returns the codes that package health declares, by the names of their constants.
func codeNames(t *testing.T) map[string]health.Code {
	codes := make(map[string]health.Code)
	constant := regexp.MustCompile(`(?m)^\t(Code\w+) +Code = "(.*)"`)
	for _, m := range constant.FindAllStringSubmatch(read(t, "api/health/codes.go"), -1) {
		codes[m[1]] = health.Code(m[2])
	}
	return codes
}

// TestCodesAreListed checks that health.Codes has each constant once.
func TestCodesAreListed(t *testing.T) {
	t.Chdir("../..")
	declared := codeNames(t)
	if len(declared) != len(health.Codes()) {
		t.Errorf("package health declares %d codes, and lists %d", len(declared), len(health.Codes()))
	}
	snakeCase := regexp.MustCompile(`^[a-z]+(_[a-z]+)*$`)
	seen := make(map[health.Code]bool)
	for name, code := range declared {
		if !slices.Contains(health.Codes(), code) {
			t.Errorf("health.Codes lacks %s", name)
		}
		if seen[code] || !snakeCase.MatchString(string(code)) {
			t.Errorf("%q is used twice, or isn't in snake case", code)
		}
		seen[code] = true
	}
}

// TestCodesHaveAdviceTests checks that a test asks for the advice of each code, unless withoutAdviceTest lists it.
func TestCodesHaveAdviceTests(t *testing.T) {
	t.Chdir("../..")
	files, err := filepath.Glob("test/e2e/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	names := codeNames(t)
	call := regexp.MustCompile(`(?m)^[^/\n]*\.advice\(health\.(Code\w+)`)
	tested := make(map[health.Code]bool)
	for _, file := range files {
		for _, m := range call.FindAllStringSubmatch(read(t, file), -1) {
			tested[names[m[1]]] = true
		}
	}
	for _, code := range health.Codes() {
		excused := withoutAdviceTest[code] != ""
		if !tested[code] && !excused {
			t.Errorf("no test follows the advice for %s: see test/e2e/advice_test.go", code)
		}
		if tested[code] && excused {
			t.Errorf("%s has a test, so remove it from withoutAdviceTest", code)
		}
	}
	for code := range withoutAdviceTest {
		if !slices.Contains(health.Codes(), code) {
			t.Errorf("withoutAdviceTest has the unknown code %s", code)
		}
	}
}

// TestCodesAreInTheManual checks that the table in docs/repair/TROUBLESHOOTING.md has exactly the known codes, in order.
func TestCodesAreInTheManual(t *testing.T) {
	t.Chdir("../..")
	_, section, _ := strings.Cut(read(t, "docs/repair/TROUBLESHOOTING.md"), "\n## Problem codes\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var rows []health.Code
	for _, m := range regexp.MustCompile("(?m)^\\| `(.*?)` \\| .+ \\| .+ \\|$").FindAllStringSubmatch(section, -1) {
		rows = append(rows, health.Code(m[1]))
	}
	for _, code := range health.Codes() {
		if !slices.Contains(rows, code) {
			t.Errorf("the table lacks %s", code)
		}
	}
	for i, code := range rows {
		if !slices.Contains(health.Codes(), code) {
			t.Errorf("the table has the unknown code %s", code)
		}
		if i > 0 && code <= rows[i-1] {
			t.Errorf("the row of %s must come before that of %s", code, rows[i-1])
		}
	}
}

// TestAlertsHaveCodes checks that each alert has a known code as a label.
func TestAlertsHaveCodes(t *testing.T) {
	t.Chdir("../..")
	alerts := strings.Split(read(t, "deploy/monitoring/alerts.yaml"), "- alert: ")[1:]
	if len(alerts) == 0 {
		t.Fatal("found no alerts")
	}
	label := regexp.MustCompile(`(?m)^ +labels: \{.*\bcode: '?(\w+)(\{\{ \$labels\.outcome \}\})?`)
	for _, alert := range alerts {
		m := label.FindStringSubmatch(alert)
		if m == nil {
			t.Errorf("%s has no code", strings.Fields(alert)[0])
			continue
		}
		codes := []string{m[1]}
		if m[2] != "" {
			codes = []string{m[1] + undelivered.Refused, m[1] + undelivered.Slowed}
		}
		for _, code := range codes {
			if !slices.Contains(health.Codes(), health.Code(code)) {
				t.Errorf("%s has the unknown code %s", strings.Fields(alert)[0], code)
			}
		}
	}
}
