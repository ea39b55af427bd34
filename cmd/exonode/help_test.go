package main

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// helpOf returns the output of a command line that asks for help.
func helpOf(t *testing.T, line string) string {
	t.Helper()
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	var stdout, stderr strings.Builder
	if code := run(t.Context(), strings.Fields(line), nil, &stdout, &stderr); code != cli.ExitOK || stderr.Len() > 0 {
		t.Fatalf("%s: exit status %d\n%s", line, code, &stderr)
	}
	return stdout.String()
}

func TestHelpFitsOnAScreen(t *testing.T) {
	help := helpOf(t, "--help")
	lines := strings.Split(help, "\n")
	if len(lines) > 24 || slices.ContainsFunc(lines, func(line string) bool { return len(line) > 80 }) {
		t.Errorf("the help exceeds 24 lines or 80 columns:\n%s", help)
	}
	topics := []string{"exonode help commands", "exonode help exit-status", "exonode help settings"}
	for _, name := range slices.Concat(cli.CommonCommands, topics) {
		if !strings.Contains(help, "\n  "+name+" ") {
			t.Errorf("the help lacks %s", name)
		}
	}
	if helpOf(t, "help") != help || helpOf(t, "") != help {
		t.Error("`exonode` or `exonode help` differs from --help")
	}
}

func TestHelpTopicsAreComplete(t *testing.T) {
	root := newApp(nil, nil, nil).Root()
	commands := helpOf(t, "help commands")
	settings := helpOf(t, "help settings")
	for _, c := range root.Commands() {
		if c.IsAvailableCommand() && !strings.Contains(commands, "\n  "+c.Name()+" ") {
			t.Errorf("`help commands` lacks %s", c.Name())
		}
	}
	for _, f := range flagsOf(root.PersistentFlags()) {
		if !strings.Contains(settings, " --"+f.Name+" ") {
			t.Errorf("`help settings` lacks --%s", f.Name)
		}
	}
}

// TestHelpLeadsWithCommonFlags: every command's help has each flag once, and begins with at most ten of them.
func TestHelpLeadsWithCommonFlags(t *testing.T) {
	flagLine := regexp.MustCompile(`(?m)^  (?:-\w,|   ) --([\w-]+)`)
	firstSection := regexp.MustCompile(`\n(Common flags|Flags):\n(.+\n)+`)
	unknown := maps.Clone(cli.FlagGroups)
	eachCommand(newApp(nil, nil, nil).Root(), func(c *cobra.Command, words string) {
		delete(unknown, words)
		for _, g := range cli.FlagGroups[words] {
			for _, name := range g.Names {
				if c.Flag(name) == nil && g.Title != "More filters" { // tail lacks some filters
					t.Errorf("%s has no flag --%s", words, name)
				}
			}
		}
		usage := c.UsageString()
		first := firstSection.FindString(usage)
		if n := len(flagLine.FindAllString(first, -1)); n > 10 {
			t.Errorf("%s begins with %d flags: name the common ones in cli.FlagGroups", words, n)
		}
		shown := make(map[string]int)
		for _, m := range flagLine.FindAllStringSubmatch(usage[strings.Index(usage, first):], -1) {
			shown[m[1]]++
		}
		for _, f := range flagsOf(c.Flags()) {
			if shown[f.Name] != 1 {
				t.Errorf("%s shows --%s %d times", words, f.Name, shown[f.Name])
			}
		}
	})
	for words := range unknown {
		t.Errorf("cli.FlagGroups has %q, which is no command", words)
	}
}

// TestHelpReachesTheUsageOnItsFirstScreen also checks that no line of a description is lost.
func TestHelpReachesTheUsageOnItsFirstScreen(t *testing.T) {
	eachCommand(newApp(nil, nil, nil).Root(), func(c *cobra.Command, words string) {
		if !c.HasParent() || c.IsAdditionalHelpTopicCommand() {
			return
		}
		var help strings.Builder
		c.SetOut(&help)
		c.HelpFunc()(c, nil)
		lead, _, _ := strings.Cut(help.String(), "\nUsage:\n")
		if n := strings.Count(lead, "\n"); n > 20 {
			t.Errorf("%s has %d lines before its usage", words, n)
		}
		for line := range strings.Lines(c.Long) {
			if !strings.Contains(help.String(), line) {
				t.Errorf("the help of %s lacks %q", words, line)
			}
		}
	})
}

func TestNodeSettingsAreGrouped(t *testing.T) {
	if help := helpOf(t, "serve --help"); !regexp.MustCompile(`\nOther flags:\n  -h, --help .*\n\n`).MatchString(help) {
		t.Errorf("a setting is in no group:\n%s", help)
	}
}

func TestAgentIsTheRelay(t *testing.T) {
	if helpOf(t, "agent --help") != helpOf(t, "relay --help") {
		t.Error("agent is not an alias of relay")
	}
}
