package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client/clienttest"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// twoCustomers starts a node with one event of acme, and then two of globex. It changes to an empty directory.
func twoCustomers(t *testing.T) *clienttest.Node {
	n := clienttest.Start(t)
	t.Chdir(t.TempDir())
	succeed(t, n, `{"workspace":"acme","kind":"clinic.chart","subject":"patient/17","source":"of-acme","data":1}
		{"workspace":"globex","kind":"clinic.chart","subject":"patient/17","source":"of-globex","data":2}
		{"workspace":"globex","kind":"clinic.chart","subject":"patient/17","source":"of-globex","data":3}`, "submit", "--file", "-")
	return n
}

// untilLine collects a command's output, and interrupts the command once that has a text.
type untilLine struct {
	bytes.Buffer
	text      string
	interrupt func()
}

func (u *untilLine) Write(p []byte) (int, error) {
	u.Buffer.Write(p)
	if u.text != "" && strings.Contains(u.String(), u.text) {
		u.interrupt()
	}
	return len(p), nil
}

// outcomeOf runs a command line. It returns all that the command has printed, and written to the file out. It ends tail at its
// first entry.
func outcomeOf(t *testing.T, n *clienttest.Node, line string) (status int, text string) {
	ctx, interrupt := context.WithTimeout(t.Context(), time.Minute)
	defer interrupt()
	stdout := &untilLine{interrupt: interrupt}
	if strings.HasPrefix(line, "tail") {
		stdout.text = "clinic.chart"
	}
	var stderr strings.Builder
	status = run(ctx, append(strings.Fields(line), "--addr", n.Addr()), strings.NewReader(""), stdout, &stderr)
	written, _ := os.ReadFile("out") // most commands write none
	_ = os.Remove("out")
	return status, stdout.String() + stderr.String() + string(written)
}

// selecting has a command line for each command with filters. own and all match its output for acme, and for all workspaces.
// If own is "", the command demands a choice.
var selecting = map[string]struct{ line, own, all string }{
	"list":     {"list --kind clinic.chart", "of-acme", "(?s)of-acme.*of-globex"},
	"tail":     {"tail --kind clinic.chart --last 1 -o json", "of-acme", "of-globex"},
	"export":   {"export --kind clinic.chart --out out", "of-acme", "(?s)of-acme.*of-globex"},
	"redact":   {"redact --subject patient/17 --dry-run -o json", `"to_erase": ?1\b`, `"to_erase": ?3\b`},
	"hold add": {"hold add --subject patient/17 --dry-run", "", "would cover 3 entries"},
}

// TestEveryWorkspaceFlagIsClassified makes sure that a command sees the setting workspace only if it selects or writes events.
func TestEveryWorkspaceFlagIsClassified(t *testing.T) {
	writing := []string{"anchor", "anchor verify", "exec", "submit"}
	describing := []string{"policy explain", "source add"}
	eachCommand(newApp(nil, nil, nil).Root(), func(c *cobra.Command, words string) {
		_, selects := selecting[words]
		if hasAll := c.Flag("all-workspaces") != nil; hasAll != selects {
			t.Errorf("%s: exactly the commands with --all-workspaces must be in selecting", words)
		}
		f := c.Flag("workspace")
		if f == nil {
			return
		}
		if writes := slices.Contains(writing, words); writes == cli.IsOperand(f) {
			t.Errorf("%s: --workspace must be a setting in exactly the commands that write events", words)
		} else if !writes && !selects && !slices.Contains(describing, words) {
			t.Errorf("%s has --workspace, but this test doesn't know its meaning", words)
		}
		t.Setenv("XDG_CONFIG_HOME", t.TempDir())
		if got := settled(t, words, "workspace", []string{"--workspace", ""}); !strings.HasPrefix(got, "--workspace is empty") {
			t.Errorf(`%s --workspace "": got %s, want a refusal`, words, got)
		}
	})
}

func TestConfiguredWorkspaceNarrowsCommands(t *testing.T) {
	n := twoCustomers(t)
	want := func(line string, status int, pattern string) string {
		t.Helper()
		got, text := outcomeOf(t, n, line)
		if got != status || !regexp.MustCompile(pattern).MatchString(text) {
			t.Errorf("%s: got status %d, want %d and %s:\n%s", line, got, status, pattern, text)
		}
		return text
	}
	for file, text := range map[string]string{"acme.yaml": "workspace: acme", "blank.yaml": "workspace:"} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range selecting {
		want(c.line, cli.ExitOK, c.all)
		want(c.line+" --config blank.yaml", cli.ExitUsage, "line 1: the workspace is empty")
	}
	narrows := func(flags string) {
		for _, c := range selecting {
			line := c.line + flags
			want(line+" --all-workspaces", cli.ExitOK, c.all)
			want(line+" --all-workspaces --workspace acme", cli.ExitUsage, "not both")
			if c.own == "" {
				want(line, cli.ExitUsage, "add --workspace acme or --all-workspaces")
				want(line+" --workspace acme", cli.ExitOK, "")
				continue
			}
			if text := want(line, cli.ExitOK, c.own); strings.Contains(text, "globex") {
				t.Errorf("%s shows another customer:\n%s", line, text)
			}
			want(line+" --workspace globex", cli.ExitOK, "globex")
			want(line+" --verdict deny", cli.ExitUsage, "add --workspace system")
		}
	}
	narrows(" --config acme.yaml")
	t.Setenv("EXONODE_WORKSPACE", "acme")
	narrows("")

	for _, flags := range []string{"", "--extract", "--steps", "--from 1", "--format binary"} {
		want("export --out out "+flags, cli.ExitUsage, "add --workspace acme or --all-workspaces")
	}
	want("export --out out --all-workspaces", cli.ExitOK, "(?s)entries 0 to .*of-globex")
	want("export --out all.jsonl --kind clinic.chart --all-workspaces", cli.ExitOK, "")
	want("export --out out --kind clinic.chart --previous all.jsonl", cli.ExitUsage, "add --all-workspaces")
	want("redact --reason x --yes", cli.ExitUsage, "say what to redact")
	want("list --kind chain.genesis", cli.ExitUsage, "add --workspace system")
	want("list --kind cluster.leader", cli.ExitUsage, "add --workspace system")
	want("list --workspace system --limit 1", cli.ExitOK, "genesis")
	for _, flags := range []string{"--source of-globez", "--workspace globez"} {
		if text := want("list "+flags, cli.ExitOK, "no entry matches"); strings.Contains(text, "globex") {
			t.Errorf("list %s suggests another customer: %s", flags, text)
		}
	}
	want("list --source of-acne", cli.ExitOK, `(?s)did you mean of-acme\?.*only the workspace acme`)
	want("tail --resume state --all-workspaces", cli.ExitOK, "")
	want("tail --resume state", cli.ExitUsage, "--all-workspaces")

	t.Setenv("EXONODE_WORKSPACE", "")
	for _, c := range selecting {
		want(c.line, cli.ExitUsage, "EXONODE_WORKSPACE: the workspace is empty")
		want(c.line+" --all-workspaces", cli.ExitOK, c.all)
	}
	want("export --out out", cli.ExitUsage, "the workspace is empty")
}

// TestConfiguredWorkspaceLeavesTheRestWhole runs the commands that must cover every customer, or that name entries by sequence.
func TestConfiguredWorkspaceLeavesTheRestWhole(t *testing.T) {
	n := twoCustomers(t)
	theirs := n.Entries("clinic.chart")[2].Sequence
	succeed(t, n, "", "trust", "export", "--out", "trust.txt")
	t.Setenv("EXONODE_WORKSPACE", "acme")
	want := func(line, pattern string) []string {
		t.Helper()
		status, text := outcomeOf(t, n, line)
		match := regexp.MustCompile(pattern).FindStringSubmatch(text)
		if status != cli.ExitOK || match == nil {
			t.Fatalf("%s: got status %d, want %s:\n%.2000s", line, status, pattern, text)
		}
		return match
	}
	want(fmt.Sprint("get ", theirs), "of-globex")
	want(fmt.Sprint("redact --dry-run -o json ", theirs), `"to_erase": ?1\b`)
	want("verify", "verified")
	want("backup --out backup", "")
	want("backup verify backup", "verified")
	want("export --tiles "+filepath.Join("log", "tiles")+" --trust trust.txt", "")
	want("request list", "")
	want("redact --subject patient/17 --all-workspaces --reason ticket --yes", "")
	erasure := want("list --workspace system --kind chain.erase -o json", `"sequence":(\d+)`)[1]
	want("list --erasure "+erasure, "(?s)acme.*globex")
}

func TestEmptyWorkspaceWritesNothing(t *testing.T) {
	n := twoCustomers(t)
	const cloudEvent = `{"specversion":"1.0","type":"clinic.note","source":"s","id":"1"`
	files := map[string]string{
		"blank.yaml": "workspace:",
		"plain":      `{"kind":"clinic.note"}`,
		"cloud":      cloudEvent + `}`,
		"plainnull":  `{"kind":"clinic.note","workspace":null}`,
		"plainempty": `{"kind":"clinic.note","workspace":""}`,
		"cloudnull":  cloudEvent + `,"workspace":null}`,
		"own":        `{"kind":"clinic.visit","workspace":"acme"}`,
	}
	for file, text := range files {
		if err := os.WriteFile(file, []byte(text+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, file := range []string{"plainnull", "plainempty", "cloudnull"} {
		if status, text := outcomeOf(t, n, "submit --file "+file); status == cli.ExitOK || !strings.Contains(text, "is empty") {
			t.Errorf("%s: got status %d:\n%s", file, status, text)
		}
	}
	refuses := func(flags string) {
		for _, line := range []string{
			"submit%s --kind clinic.note --data 1",
			"submit%s --file plain",
			"submit%s --file cloud",
			"submit%s --file plain --data-lines --kind clinic.note",
			"submit%s --file plain --raw --kind clinic.note",
			"submit%s --file plain --follow --resume state",
			"exec%s true",
		} {
			line = fmt.Sprintf(line, flags)
			var stderr strings.Builder
			args := slices.Insert(strings.Fields(line), 1, "--addr", n.Addr())
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			status := run(ctx, args, strings.NewReader(""), new(bytes.Buffer), &stderr)
			cancel()
			if status == cli.ExitOK || !strings.Contains(stderr.String(), "the workspace is empty") {
				t.Errorf("%s: got status %d:\n%s", line, status, &stderr)
			}
		}
	}
	refuses(" --config blank.yaml")
	t.Setenv("EXONODE_WORKSPACE", "")
	refuses("")
	if written := n.Entries("clinic.note"); len(written) != 0 {
		t.Errorf("%d events were written", len(written))
	}
	succeed(t, n, "", "submit", "--file", "own", "--resume", "own.state")
	succeed(t, n, "", "submit", "--file", "plain", "--workspace", "acme")
	t.Setenv("EXONODE_WORKSPACE", "acme")
	succeed(t, n, "", "submit", "--file", "own", "--resume", "own.state")
}
