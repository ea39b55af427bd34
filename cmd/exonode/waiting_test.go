package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/operations"
)

// waitingScript runs the commands that can end while their change waits for approval.
const waitingScript = "testdata/script/waiting.txtar"

// notInWaitingScript lists, by reason, the other commands that call a node.
var notInWaitingScript = map[string][]string{
	"it only reads": {
		"anchor verify", "audit report", "backup", "backup follow", "catalog list", "catalog show", "checkpoint", "cluster members", "export",
		"get", "grant list", "head", "hold entries", "hold list", "key list", "list", "lookup", "monitor", "permit list", "policy diff",
		"policy explain", "policy show", "policy try", "principal list", "principal show", "ready", "receipt", "request list",
		"request show", "request watch", "review list", "status", "tail", "token list", "trust export", "trust follow", "ui", "verify",
	},
	"no policy can make it wait": {
		"backup confirm", "backup deleted", "backup unfollow", "backup verify", "cluster log-level", "cluster refill-archive", "cluster scrub", "cluster take-archive",
		"cluster transfer", "debug", "key register", "key revoke", "key vouch", "login", "logout", "principal restore",
		"principal suspend", "request approve", "request reject", "request withdraw", "review close",
	},
	"a repeat continues the first run, so allaccess.txtar and tokenreplace.txtar check it": {"principal lock-out", "token replace"},

	"it prepares a node, which asks for itself":                                     {"cluster join"},
	"it waits until the request is decided":                                         {"exec"},
	"it keeps sending events":                                                       {"anchor", "bench", "chaos run", "relay"},
	"it needs lost data or a long outage, and returns the cluster's error as it is": {"cluster record-loss", "expiry resume"},
}

// TestEveryCommandSaysWhetherItWaits fails for a new command or operation until waitingScript has it, or it is listed above.
func TestEveryCommandSaysWhetherItWaits(t *testing.T) {
	script, err := os.ReadFile(waitingScript)
	if err != nil {
		t.Fatal(err)
	}
	root := newApp(nil, nil, nil).Root()
	tested := map[*cobra.Command]bool{}
	kinds := []string{catalog.KindChainExpireResume} // see notInWaitingScript
	for _, m := range regexp.MustCompile(`(?m)^waits (\S+) \S+ (.*)$`).FindAllStringSubmatch(string(script), -1) {
		c, _, err := root.Find(strings.Fields(m[2]))
		if err != nil {
			t.Fatal(err)
		}
		tested[c] = true
		kinds = append(kinds, m[1])
	}
	listed := map[string]bool{}
	for _, list := range notInWaitingScript {
		for _, words := range list {
			listed[words] = true
		}
	}
	eachCommand(root, func(c *cobra.Command, words string) {
		if tested[c] == (listed[words] || isLocal(words)) {
			t.Errorf("exonode %s must be either in %s, or in notInWaitingScript", words, waitingScript)
		}
		delete(listed, words)
	})
	for words := range listed {
		t.Errorf("notInWaitingScript has %q, which is no command", words)
	}
	for _, o := range operations.All() {
		if o.Name != "" && o.Way != operations.Immediate && !slices.Contains(kinds, o.Name) {
			t.Errorf("no command in %s waits to %s", waitingScript, o.Action)
		}
	}
}

// runWaiting implements `waits KIND NAME ARGS…`. It runs a command like `asks`, first with JSON and then with text.
// An argument A|B has a value for each run. Each run must open a request for KIND, and name all that it opens.
// The requests are then withdrawn.
func runWaiting(ts *testscript.TestScript, _ bool, args []string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	kind, who := args[0], args[1]
	c := scriptClient(ts, who)
	for i, format := range []string{"json", "text"} {
		before, err := c.At(client.Linearizable).Requests(ctx)
		ts.Check(err)
		line := []string{who, "-o", format}
		for _, arg := range args[2:] {
			values := strings.Split(arg, "|")
			line = append(line, values[i%len(values)])
		}
		status, stdout, stderr := runPrincipal(ts, line)
		if status != cli.ExitWaiting {
			ts.Fatalf("exit status %d with -o %s", status, format)
		}
		if format == "json" && !hasJSON(stdout, stderr) {
			ts.Fatalf("the output isn't JSON")
		}
		after, err := c.At(client.Linearizable).Requests(ctx)
		ts.Check(err)
		var opened []string
		for _, r := range after {
			if slices.ContainsFunc(before, func(old client.Request) bool { return old.Sequence == r.Sequence }) {
				continue
			}
			if !regexp.MustCompile(fmt.Sprintf(`\b%d\b`, r.Sequence)).MatchString(stdout + stderr) {
				ts.Fatalf("with -o %s, the output doesn't name request %d", format, r.Sequence)
			}
			event := gates.Event{Workspace: r.Workspace, Kind: r.Kind, Subject: r.Subject}
			opened = append(opened, r.Kind, event.About().Kind)
			_, err := c.Withdraw(ctx, r.Sequence, "")
			ts.Check(err)
		}
		if !slices.Contains(opened, kind) {
			ts.Fatalf("the command has opened requests for %v", opened)
		}
	}
}

// hasJSON reports whether standard output has only JSON. If it is empty, standard error must end with an error in JSON.
func hasJSON(stdout, stderr string) bool {
	if stdout == "" {
		lines := strings.Split(strings.TrimSpace(stderr), "\n")
		return json.Valid([]byte(lines[len(lines)-1]))
	}
	for d := json.NewDecoder(strings.NewReader(stdout)); ; {
		if err := d.Decode(new(any)); err != nil {
			return errors.Is(err, io.EOF)
		}
	}
}
