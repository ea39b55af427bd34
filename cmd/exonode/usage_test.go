package main

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// TestWrongCommandLine checks the exit status and our own error texts for invalid command lines.
func TestWrongCommandLine(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for line, want := range map[string]string{
		"anchor log --trust p --once --cron x":      "--cron and --once cannot be combined",
		"anchor log --trust p --once --interval 1h": "--interval and --once cannot be combined",
		"cluster recover --epoch 3 --checkpoint x":  "--epoch and --checkpoint cannot be combined",
		"receipt":             "0 arguments given, want `exonode receipt SEQUENCE",
		"anchor verify a b":   "2 arguments given, want `exonode anchor verify URL|DIRECTORY",
		"catalog show a b c":  "3 arguments given, want `exonode catalog show",
		"redact --reason r":   "name entries, or use filters",
		"request approve":     "0 arguments given, want `exonode request approve",
		"completion bash now": "1 argument given, want `exonode completion bash",
		"head now":            "takes no arguments",
		"bogus":               "unknown command",
	} {
		var stdout, stderr strings.Builder
		code := run(t.Context(), strings.Fields(line), strings.NewReader(""), &stdout, &stderr)
		if code != cli.ExitUsage || !strings.Contains(stderr.String(), want) || !strings.Contains(stderr.String(), "--help") {
			t.Errorf("%s: exit status %d\n%s%s", line, code, &stdout, &stderr)
		}
	}
}

// TestCorrection checks that the error for a likely mistake names the intended command.
func TestCorrection(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for line, want := range map[string]string{
		"sumbit --data 1":    "exonode: unknown command \"sumbit\" for \"exonode\" (usage)\n  did you mean `exonode submit`?\n",
		"cluster member":     "did you mean `exonode cluster members`?\n",
		"submit app.log":     "use `exonode submit --file app.log`\n",
		"verify chain.jsonl": "use `exonode verify --file chain.jsonl`\n",
		"get 01MAMC3":        "run `exonode lookup default " + cli.DefaultSource() + " 01MAMC3`\n",
	} {
		var stdout, stderr strings.Builder
		code := run(t.Context(), strings.Fields(line), strings.NewReader(""), &stdout, &stderr)
		if code != cli.ExitUsage || !strings.HasSuffix(stderr.String(), want) {
			t.Errorf("%s: exit status %d\n%s%s", line, code, &stdout, &stderr)
		}
	}
}
