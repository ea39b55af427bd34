package main

import (
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/client/clienttest"
)

// besideNode has a command line for each command with --data-dir, and for each that writes in another place of a node.
// They share the directory "site", which belongs to the node's user. The short form of the test runs the first three.
var besideNode = []string{
	"restore backup --data-dir site/new/data --cluster site/cluster.json",
	"verify --data-dir site/new/data",
	"cluster take-archive site/archive --yes",

	"restore backup --data-dir site/empty --join",
	"export --data-dir site/new/data --out export",
	"reset --data-dir site/empty --yes",
	"cluster recover --data-dir site/new/data",
	"cluster recover --data-dir site/new/data --yes",
	"check --data-dir site/new/data --cluster site/cluster.json --archive site/archive LISTEN",
	"serve --data-dir site/new/data --cluster site/cluster.json --exit-with-stdin LISTEN",
	"source add shop --kind shop.order --signature x-signature --hooks site/hooks.yaml",
}

// TestRootLeavesFilesToTheNode runs commands as root, beside a node that has another user.
func TestRootLeavesFilesToTheNode(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files to another user")
	}
	const user = 65532
	dir := t.TempDir()
	n := clienttest.Start(t)
	head, err := n.Client().Head(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	command := func(script string) *exec.Cmd {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		t.Cleanup(cancel)
		cmd := exec.CommandContext(ctx, "sh", "-ec", script)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "EXONODE_ADDR=" + n.Addr(), "CHAIN=" + head.Chain.String()}
		return cmd
	}
	// The archive belongs to another epoch. Links in the node's places must not make root give other files away.
	// Root also keeps the files that it had there.
	if out, err := command(`exonode backup --out backup; mkdir -p site/empty site/archive/$CHAIN/owners private
		touch site/hooks.yaml site/archive/$CHAIN/owners/000001-7 private/file private/twin
		ln -s ../../../private site/archive/$CHAIN/link; chown -R 65532:65532 site; ln private/twin site/archive/$CHAIN/twin
		touch site/archive/$CHAIN/roots`).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for i, line := range besideNode {
		if testing.Short() && i == 3 {
			break
		}
		line = strings.ReplaceAll(line, "LISTEN", "--peer-listen 127.0.0.1:0 --gossip-listen 127.0.0.1:0 --api-listen 127.0.0.1:0")
		prepare := "find site -name LOCK -delete; test ! -d site/new/data || touch site/new/data/roots" // some backups leave out locks
		cmd := command(prepare + "; exec exonode " + line)
		const warnings = 4
		out, err := cmd.CombinedOutput()
		if err != nil && cmd.ProcessState.ExitCode() != warnings {
			t.Errorf("%s: %v\n%s", line, err, out)
		}
		if strings.Contains(line, "site/archive --yes") && !strings.Contains(string(out), "/roots") {
			t.Errorf("%s doesn't name the file that it has left:\n%s", line, out)
		}
		for folder, want := range map[string]uint32{"site": user, "private": 0} {
			err := filepath.Walk(filepath.Join(dir, folder), func(path string, info fs.FileInfo, err error) error {
				if err != nil {
					return err
				}
				want := want
				if info.Name() == "twin" || info.Name() == "roots" {
					want = 0
				}
				if got := info.Sys().(*syscall.Stat_t).Uid; got != want {
					t.Fatalf("after %s, %s belongs to user %d", line, path, got)
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	if claims, _ := filepath.Glob(filepath.Join(dir, "site/archive/*/owners/*")); len(claims) != 2 {
		t.Errorf("the archive's claims are %q", claims)
	}
}

// TestBesideNodeHasAllCommands keeps the list complete.
func TestBesideNodeHasAllCommands(t *testing.T) {
	// relay and dev use their own directories, and cluster join writes nothing. Commands with --node open the directory as verify does.
	others := []string{"relay", "dev", "cluster join"}
	eachCommand(newApp(nil, nil, nil).Root(), func(cmd *cobra.Command, words string) {
		words = strings.TrimPrefix(words, "exonode ")
		listed := slices.ContainsFunc(besideNode, func(line string) bool { return strings.HasPrefix(line, words+" ") })
		flag := cmd.Flags().Lookup("data-dir")
		if flag == nil || listed {
			return
		}
		readsChain := cmd.Flags().Lookup("node") != nil
		if flag.Value.Type() != "string" || !readsChain && !slices.Contains(others, words) {
			t.Errorf("%s has --data-dir: add a command line to besideNode", words)
		}
	})
}
