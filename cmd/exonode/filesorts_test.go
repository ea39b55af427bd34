package main

import (
	"bytes"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// TestWrongSortOfFile gives files of every sort to every flag and argument that reads a file, in a command that fails.
func TestWrongSortOfFile(t *testing.T) {
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Chdir(t.TempDir())
	exonode := func(args ...string) (int, string) {
		var out bytes.Buffer
		return newApp(nil, &out, &out).Run(t.Context(), args), out.String()
	}
	exonode("init", "--principals")
	exonode("policy", "new", "--template", "payments", "--out", "policy")
	for name, text := range map[string]string{
		"export": `{"format":"exonode-export/1"}` + "\n{}\n", "backup": "exonode-backup/1\n", "receipt": "c2sp.org/tlog-proof@v1\n",
		"trust": "log sum.golang.org+033de0ae+Ac4zctda0e5eza+HJyk9SxEdh+s3Ux18htTTAD8OuAn8\nquorum none\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir("a.b", 0o700); err != nil {
		t.Fatal(err)
	}
	sorts := map[string]string{
		"policy": "a policy", "trust": "a trust file", "cluster.json": "a cluster file", "export": "an export", "backup": "a backup",
		"receipt": "a receipt", "credentials/operator.token": "a token", "credentials/operator.key": "a private key", "credentials": "a directory",
	}
	// These are output, or text of any form.
	unchecked := strings.Fields("out sarif report confirmation chaos-plan client-secret-file webhook-secret-file")
	// These take a path, although their help has another word for it.
	alsoPaths := strings.Fields("data-dir data mapping voucher series state")
	root := newApp(nil, nil, nil).Root()
	seen := map[*pflag.Flag]bool{} // all commands share the root's flags
	check := func(cmd *cobra.Command, f *pflag.Flag) {
		kind, _ := pflag.UnquoteUsage(f)
		if seen[f] || f.Hidden || kind != "file" && !slices.Contains(alsoPaths, f.Name) || slices.Contains(unchecked, f.Name) {
			return
		}
		seen[f] = true
		named := 0
		for file, sort := range sorts {
			if list, ok := f.Value.(pflag.SliceValue); ok {
				_ = list.Replace([]string{file})
			} else if err := f.Value.Set(file); err != nil {
				t.Fatal(err)
			}
			text := new(cli.Printer).ExplainSort(cmd, cli.Usagef("bad")).Error()
			if strings.HasPrefix(text, file+" is "+sort) && strings.Contains(text, "but --"+f.Name+" needs ") {
				named++
			} else if text != "bad" {
				t.Errorf("%s --%s %s: %s", cmd.CommandPath(), f.Name, file, text)
			}
		}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			_ = list.Replace(nil)
		} else {
			_ = f.Value.Set(f.DefValue)
		}
		if named < len(sorts)-2 { // one may be right, and one the default
			t.Errorf("%s --%s names only %d sorts: add it to accepted in cmd/exonode/internal/cli/filesorts.go", cmd.CommandPath(), f.Name, named)
		}
	}
	checkArgument := func(cmd *cobra.Command, words string, args []string, i int) {
		named := 0
		for file, sort := range sorts {
			args := slices.Clone(args)
			args[i] = file
			if err := cmd.Flags().Parse(args); err != nil {
				t.Fatal(err)
			}
			if text := new(cli.Printer).ExplainSort(cmd, cli.Usagef("bad")).Error(); strings.HasPrefix(text, file+" is "+sort) {
				named++
			}
		}
		if named < len(sorts)-2 { // a file and a directory may be right
			t.Errorf("%s %s names only %d sorts: add it to accepted in cmd/exonode/internal/cli/filesorts.go", words, args[i], named)
		}
	}
	pathName := regexp.MustCompile(`FILE|DIR|BACKUP|SCENARIO`)
	eachCommand(root, func(cmd *cobra.Command, words string) {
		cmd.InheritedFlags() // merges them into Flags
		cmd.Flags().VisitAll(func(f *pflag.Flag) { check(cmd, f) })
		if words == "key new" || words == "chaos corrupt" { // a new file, and one of a node's
			return
		}
		usage, _, _ := strings.Cut(cmd.Use, " --")
		args := strings.Fields(usage)[1:]
		for i, name := range args {
			if pathName.MatchString(name) {
				checkArgument(cmd, words, args, i)
			}
		}
	})

	for _, c := range []struct {
		args, want string
		status     int
	}{
		{"verify --file export --trust policy", "policy is a policy (rules for approvals and access), but --trust needs a trust file", 2},
		{"init --out new.json --policy trust", "but --policy needs a policy", 2},
		{"verify --file backup", "backup is a backup (from `exonode backup`), but --file needs an export", 1},
		{"receipt verify export --trust trust", "but `exonode receipt verify` needs a receipt", 1},
		{"policy explain a.b trust", "trust is a trust file (the keys from `exonode trust export`), but `exonode policy explain` needs a policy", 2},
		{"backup verify export backup", "export is an export (from `exonode export`), but `exonode backup verify` needs a backup", 1},
		{"monitor export --trust trust --state m", "but `exonode monitor` needs a log's URL or directory", 2},
		{"chaos run policy", "but `exonode chaos run` needs a scenario", 2},
		{"submit --raw --file export --mapping ./policy", "but --mapping needs a mapping", 2},
		// The kind is no path, although a directory has its name.
		{"policy explain a.b missing.yaml", "exonode: read the policy", 2},
		{"submit --kind a.b --data credentials", "credentials is a directory, but --data needs a payload in JSON", 2},
		{`verify --data-dir {"a":1}`, "the value is a payload in JSON, but --data-dir needs a node's data directory", 1},
	} {
		if status, out := exonode(strings.Fields(c.args)...); status != c.status || !strings.Contains(out, c.want) {
			t.Errorf("%s: status %d, want %d and %q:\n%s", c.args, status, c.status, c.want, out)
		}
	}
}
