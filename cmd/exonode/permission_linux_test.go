package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/client/clienttest"
)

// denied has a command line for each flag that names a file or a directory. The user may not open "file" or "dir", nor
// write to "readonly". Root has restored the data directory "node". The short form of the test runs the first four.
var denied = []string{
	"SERVE --cluster file", "SERVE --data-dir readonly", "status --token-file dir/token", "backup --out readonly/new",

	"CHECK --cluster file", "CHECK --data-dir readonly",
	"SERVE --data-dir dir", "SERVE --data-dir readonly/new/data", "SERVE --cluster link", "SERVE --config file",
	"SERVE --tls-cert file --tls-key open/c.json", "SERVE --tls-cert open/c.json --tls-key file", "SERVE --hooks file", "SERVE --forward file",
	"SERVE --witnesses file", "SERVE --witness-logs file", "SERVE --webhook-url http://127.0.0.1:1 --webhook-secret-file file",
	"status --tls-ca file", "status --client-cert file --client-key open/c.json", "status --client-cert open/c.json --client-key file",
	"init --environment development --out readonly/new", "init --principals --out open/new --credentials readonly/new", "init --policy file",
	"dev --data-dir readonly", "relay --data-dir readonly --listen unix:open/socket", "reset --data-dir dir --yes",
	"cluster recover --data-dir dir --reason x --yes", "SERVE --data-dir node",
	"backup --after file --out open/new", "backup --series readonly", "backup --series dir", "backup verify file", "backup verify dir",
	"backup follow readonly", "backup verify open/backup --identity file",
	"backup verify open/backup --trust file", "restore open/backup --data-dir readonly", "restore open/backup --data-dir dir",
	"restore open/backup --data-dir open/restored --cluster readonly/new", "restore open/backup --data-dir open/restored --cluster file",
	"restore open/backup --data-dir open/restored --authority-from file",
	"verify --data-dir dir", "verify --file file", "verify --trust open/trust --checkpoint file", "export --out file",
	"export --previous file --out open/new", "export --tiles readonly", "export --archive dir --out open/new", "trust export --out readonly/new", "receipt 0 --out readonly/new",
	"receipt verify file --trust open/trust", "evidence verify file --trust open/trust", "monitor open --trust open/trust --once --state readonly",
	"audit report --from 2020-01-01 --to 2100-01-01 --out readonly/new", "audit verify dir", "debug --out readonly/new",
	"submit --file file", "submit --file open/trust --raw --kind a.b --resume readonly/new", "submit --raw --file open/trust --mapping ./file",
	"submit --kind a.b --sign file", "submit --kind a.b --data @file", "tail --resume readonly/new", "request approve 1 --key-file file",
	"key new readonly/new", "key register file", "token register ann file", "catalog register a.b --schema file", "policy check file",
	"policy new --template payments --out readonly/new", "login --id-token-file file", "redact --erasure 1 --confirmation readonly/new",
	"chaos run --dir dir --report open/new", "chaos run --report readonly/new", "chaos test --scenario ./file -- true",
	"chaos test --expect file -- true",
}

// TestPermissionDenied runs commands as the image's user, with files that belong to root.
func TestPermissionDenied(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can run commands as another user")
	}
	dir, err := os.MkdirTemp("", "denied") // other users can't enter t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	n := clienttest.Start(t)
	command := func(args ...string) *exec.Cmd {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		t.Cleanup(cancel)
		cmd := exec.CommandContext(ctx, args[0], args[1:]...)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "EXONODE_ADDR=" + n.Addr()}
		return cmd
	}
	if out, err := command("sh", "-ec", `chmod 755 .; install "$(command -v exonode)" .; install -m 600 /dev/null file
		install -d -m 700 dir; install -d readonly open; ln -s dir/token link
		exonode init --environment development --out open/c.json; exonode backup --out open/backup; exonode trust export --out open/trust
		exonode restore open/backup --data-dir node
		chown -R 65532 open; chown 65532 node`).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	const flags = " --cluster open/c.json --data-dir open/data --peer-listen 127.0.0.1:0 --gossip-listen 127.0.0.1:0 --api-listen 127.0.0.1:0"
	expand := strings.NewReplacer("SERVE", "serve"+flags, "CHECK", "check"+flags)
	wants := map[string]string{
		"file":     "file belongs to user 0 .* 0600: .*chown 65532 DIR/file`",
		"dir":      "dir belongs to user 0 .* 0700: .*(chown -R 65532 DIR/dir`|install -d -o 65532)",
		"link":     "dir belongs to user 0 .* 0700: .*chown -R 65532 DIR/dir`",
		"readonly": "readonly belongs to user 0 .* 0755: .*(chown -R 65532 DIR/readonly`|install -d -o 65532)",
		"node":     "node/.* belongs to user 0 .*chown -R 65532 DIR/node`",
	}
	for i, line := range denied {
		if testing.Short() && i == 4 {
			break
		}
		cmd := command(append([]string{filepath.Join(dir, "exonode")}, strings.Fields(expand.Replace(line))...)...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65532, Gid: 65532}}
		out, err := cmd.CombinedOutput()
		name := regexp.MustCompile(`[ /@](file|dir|link|readonly|node)\b`).FindStringSubmatch(line)[1]
		want := strings.ReplaceAll("runs as user 65532.*, and DIR/"+wants[name], "DIR/", dir+"/")
		if err == nil || !regexp.MustCompile(want).Match(out) {
			t.Errorf("%s: %v\n%s", line, err, out)
		}
	}
}

// TestPermissionDeniedHasAllFlags keeps the list complete.
func TestPermissionDeniedHasAllFlags(t *testing.T) {
	// A command reaches these only after a sign-in, an analysis, a benchmark or a fork.
	tried := strings.Fields("--access-token-file --client-secret-file --kubernetes-account --sarif --against --profile --evidence " + strings.Join(denied, " "))
	eachCommand(newApp(nil, nil, nil).Root(), func(cmd *cobra.Command, words string) {
		cmd.InheritedFlags() // merges them into Flags
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if kind, _ := pflag.UnquoteUsage(f); (kind == "file" || kind == "directory") && !f.Hidden && !slices.Contains(tried, "--"+f.Name) {
				t.Errorf("%s --%s names a %s: add a command line to denied", words, f.Name, kind)
			}
		})
	})
}
