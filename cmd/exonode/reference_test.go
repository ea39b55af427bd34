package main

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

var update = flag.Bool("update", false, "write docs/CLI.md anew")

// referenceHead begins the reference. ~ stands for a backquote, which a raw string cannot contain.
const referenceHead = `# Command line

<!-- Written from the program's own help by "go test ./cmd/exonode -run TestReference -update". -->

Results go to standard output. Notes, progress and errors go to standard error.

Commands print text by default, and JSON with ~-o json~. In JSON, a list is usually an array. There are three exceptions,
which have one object per line: entries, the results of submitted lines, and the output of commands that keep running.

To read a policy, trust file, checkpoint, receipt, evidence file or export from standard input, give ~-~ as its name.

Write a duration or an age as in ~90s~, ~30m~, ~1d12h~, ~2w~, ~3mo~, ~1y~ or ~'1 year 6 months'~. The unit ~m~ means minutes. In a duration,
months and years have the greatest length that they can have in the calendar, so ~1y~ is 366 days. An age follows the calendar.

A place to write to is a local path, unless the flag also takes a bucket. So a command refuses a new name that looks like another host's, such as
~nas:backups~. To use that name anyway, write ~./nas:backups~.

An error has a message, a code in parentheses, and usually a hint. With ~-o json~, it looks like this:
~{"error":{"code":…,"message":…,"hint":…,"field":…}}~.

[Concepts](start/CONCEPTS.md#glossary) explains the terms on this page, such as *checkpoint*, *gate* and *principal*.

## Exit status

| status | meaning |
| --- | --- |
%STATUSES%
Otherwise, [~exonode exec~](#exonode-exec) returns the status of the command that it runs.

## Error codes

A command can report any error code of the [API](API.md), or one of these.

%CODES%
## Settings

A flag marked with * is a setting. You can also give a setting in the environment (~EXONODE_API_LISTEN~ for
~--api-listen~), or in a YAML file (~api-listen: …~). Flags override the environment, which overrides the file.

Name the file with ~--config~. By default, it is ~exonode/config.yaml~ in your configuration directory. One file can
contain the settings of several commands. A key that no command knows is an error.

The setting ~workspace~ also narrows ~list~, ~tail~, ~redact~ and extracts, unless you pass ~--workspace~ or ~--all-workspaces~.
A full export and a legal hold then need one of those.

A list may have spaces after its commas, as in ~EXONODE_SEEDS="a, b"~.

## Completion

~exonode completion bash~ (or zsh, fish, powershell) prints a script that completes commands, flags, kinds, gates and
node names. Its ~--help~ explains how to load it.
`

// TestReference compares docs/CLI.md with the commands.
func TestReference(t *testing.T) {
	root := newApp(nil, nil, nil).Root()
	var codes strings.Builder
	for _, c := range slices.Sorted(maps.Keys(cli.Meanings)) {
		fmt.Fprintf(&codes, "- `%s`: %s\n", c, cli.Meanings[c])
	}
	var statuses strings.Builder
	for _, s := range cli.ExitStatuses {
		fmt.Fprintf(&statuses, "| %d | %s |\n", s.Status, strings.ReplaceAll(s.Meaning, "\n", " "))
	}
	head := strings.NewReplacer("~", "`", "%STATUSES%", statuses.String()).Replace(referenceHead)
	r := reference{shared: sharedFlags(root), sets: flagSets(t, root)}
	r.WriteString(strings.Replace(head, "%CODES%", codes.String(), 1))
	r.WriteString("\n## Flags of every command\n")
	r.flags(flagsOf(root.PersistentFlags()))
	others := maps.Clone(r.shared)
	for _, set := range r.sets {
		fmt.Fprintf(&r, "\n## %s\n\nIn a usage line, `[%s]` stands for these flags. %s\n", set.title, strings.ToUpper(set.title), set.about)
		r.grouped(set)
		for _, f := range set.flags {
			r.shared[describeFlag(f)] = f
			delete(others, describeFlag(f))
		}
	}
	r.WriteString("\n## Shared flags\n\nSeveral commands have these flags. The usage line of each command lists in brackets the ones that it accepts.\nThe brackets don't mean that a flag is optional.\n")
	r.flags(slices.SortedFunc(maps.Values(others), func(a, b *pflag.Flag) int {
		return cmp.Compare(a.Name, b.Name)
	}))
	r.commands(root)
	path := filepath.Join("..", "..", "docs", "CLI.md")
	if *update {
		if err := os.WriteFile(path, []byte(r.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := gocmp.Diff(string(want), r.String()); diff != "" {
		t.Errorf("docs/CLI.md is stale; write it anew with -update:\n%s", diff)
	}
}

// reference is the text of docs/CLI.md.
type reference struct {
	strings.Builder
	// shared are the flags that several commands have in common, by describeFlag.
	shared map[string]*pflag.Flag
	sets   []flagSet
}

// flagSet is a section of flags that belong together, and that a usage line names as a whole.
type flagSet struct {
	title, about string
	flags        []*pflag.Flag
	groups       []cli.FlagGroup
}

func flagSets(t *testing.T, root *cobra.Command) []flagSet {
	var filters cobra.Command
	new(cli.FilterFlags).Register(&filters, true)
	serve, _, err := root.Find([]string{"serve"})
	if err != nil {
		t.Fatal(err)
	}
	return []flagSet{
		{"Filters", "An entry must match all filters that you give.", flagsOf(filters.Flags()), nil},
		{"Node settings", "They configure a node.", flagsOf(serve.LocalNonPersistentFlags()), cli.FlagGroups["serve"]},
	}
}

// sharedFlags returns the flags that two or more commands describe in the same way. If a name has
// several such descriptions, it returns the most frequent one.
func sharedFlags(root *cobra.Command) map[string]*pflag.Flag {
	uses, byName := map[string]int{}, map[string]*pflag.Flag{}
	var visit func(*cobra.Command)
	visit = func(parent *cobra.Command) {
		for _, c := range documented(parent) {
			for _, f := range flagsOf(c.LocalNonPersistentFlags()) {
				text := describeFlag(f)
				uses[text]++
				if most := byName[f.Name]; most == nil || uses[text] > uses[describeFlag(most)] {
					byName[f.Name] = f
				}
			}
			visit(c)
		}
	}
	visit(root)
	shared := map[string]*pflag.Flag{}
	for _, f := range byName {
		if text := describeFlag(f); uses[text] > 1 {
			shared[text] = f
		}
	}
	return shared
}

// documented returns the subcommands that the reference describes.
func documented(parent *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(parent.Commands()), func(c *cobra.Command) bool {
		return c.Hidden || c.IsAdditionalHelpTopicCommand() || c.Name() == "help" || c.Name() == "completion"
	})
}

// commands writes the sections of a command's subcommands. Those that need only one line are in a list.
func (r *reference) commands(parent *cobra.Command) {
	var sections []*cobra.Command
	listed := false
	for _, c := range documented(parent) {
		usage, own := r.usage(c)
		if !parent.HasParent() || c.Long != "" || len(own) > 0 {
			sections = append(sections, c)
			continue
		}
		if !listed {
			r.WriteString("\n")
		}
		listed = true
		fmt.Fprintf(r, "- `%s`: %s\n", strings.TrimPrefix(usage, parent.CommandPath()+" "), c.Short)
	}
	for _, c := range sections {
		usage, own := r.usage(c)
		fmt.Fprintf(r, "\n## %s\n\n", c.CommandPath())
		if usage != c.CommandPath() {
			fmt.Fprintf(r, "`%s`\n\n", usage)
		}
		fmt.Fprintln(r, fenced(cmp.Or(c.Long, c.Short+".")))
		r.flags(own)
		if c.Example != "" {
			fmt.Fprintf(r, "\n```sh\n%s\n```\n", strings.ReplaceAll(strings.TrimPrefix(c.Example, "  "), "\n  ", "\n"))
		}
		r.commands(c)
	}
}

// fenced turns the indented paragraphs of a help text into code blocks. Markdown would join their lines.
func fenced(help string) string {
	paragraphs := strings.Split(help, "\n\n")
	for i, p := range paragraphs {
		if code, ok := strings.CutPrefix(p, "  "); ok {
			paragraphs[i] = "```text\n" + strings.ReplaceAll(code, "\n  ", "\n") + "\n```"
		}
	}
	return strings.Join(paragraphs, "\n\n")
}

// usage returns a command's usage with its shared flags, and the flags that only this command has.
func (r *reference) usage(c *cobra.Command) (line string, own []*pflag.Flag) {
	line, shared := c.UseLine(), ""
	flags := flagsOf(c.LocalNonPersistentFlags())
	for _, set := range r.sets {
		if rest, lacks := without(flags, set.flags), without(set.flags, flags); len(lacks) < len(set.flags)/2 {
			name := strings.ToUpper(set.title)
			if len(lacks) > 0 {
				name += " except"
			}
			for _, f := range lacks {
				name += " --" + f.Name
			}
			flags, shared = rest, shared+" ["+name+"]"
		}
	}
	for _, f := range flags {
		if r.shared[describeFlag(f)] == nil {
			own = append(own, f)
		} else if !strings.Contains(line, "--"+f.Name) {
			shared += " [--" + f.Name + "]"
		}
	}
	return strings.Replace(line, " [flags]", shared, 1), own
}

// without returns the flags that have no equal among others.
func without(flags, others []*pflag.Flag) []*pflag.Flag {
	return slices.DeleteFunc(slices.Clone(flags), func(f *pflag.Flag) bool {
		return slices.ContainsFunc(others, func(o *pflag.Flag) bool { return describeFlag(o) == describeFlag(f) })
	})
}

func flagsOf(set *pflag.FlagSet) (flags []*pflag.Flag) {
	set.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" {
			flags = append(flags, f)
		}
	})
	return flags
}

// grouped writes the flags of a set, under the titles of its groups if it has any.
func (r *reference) grouped(set flagSet) {
	if set.groups == nil {
		r.flags(set.flags)
	}
	for _, g := range set.groups {
		fmt.Fprintf(r, "\n### %s\n", g.Title)
		r.flags(slices.DeleteFunc(slices.Clone(set.flags), func(f *pflag.Flag) bool { return !slices.Contains(g.Names, f.Name) }))
	}
}

func (r *reference) flags(flags []*pflag.Flag) {
	if len(flags) > 0 {
		r.WriteString("\n")
	}
	for _, f := range flags {
		fmt.Fprintf(r, "- %s\n", describeFlag(f))
	}
}

func describeFlag(f *pflag.Flag) string {
	kind, usage := pflag.UnquoteUsage(f)
	name := "--" + f.Name
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	if kind != "" {
		name += " " + kind
	}
	mark := ""
	if !cli.IsOperand(f) && f.Name != "config" {
		mark = "\\*"
	}
	text := fmt.Sprintf("`%s`%s: %s", name, mark, usage)
	if !slices.Contains([]string{"", "false", "[]", "0", "0s"}, f.DefValue) {
		text += " (default `" + strings.Trim(f.DefValue, "[]") + "`)"
	}
	return text
}
