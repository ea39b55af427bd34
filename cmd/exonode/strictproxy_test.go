package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/strictproxy"
)

// proxyScripts is the directory of the scripts that run commands through the strict proxy.
const proxyScripts = "testdata/proxy"

// localCommands lists, by reason, the commands that never call a node's API at an address that the user gives.
var localCommands = map[string][]string{
	"it works on files": {
		"audit code", "audit verify", "cluster authority", "cluster recover", "cluster rotate-authority",
		"evidence verify", "init", "key new", "mapping list", "mapping show",
		"policy check", "policy new", "policy schema", "receipt verify", "reset", "restore", "trust forget", "version",
	},
	"it prints a script":            {"completion bash", "completion fish", "completion powershell", "completion zsh"},
	"it runs nodes itself":          {"audit run", "audit test-binary", "dev", "serve"},
	"it uses the protocol of peers": {"check", "cluster form"},
}

// isLocal reports whether a command needs no test with a proxy. Of the chaos commands, only run can leave the lab.
func isLocal(words string) bool {
	for _, list := range localCommands {
		if slices.Contains(list, words) {
			return true
		}
	}
	return strings.HasPrefix(words, "chaos") && words != "chaos run"
}

// TestEveryCommandHasAProxyTest fails for a new command until a script runs it through the proxy, or it is listed as local.
func TestEveryCommandHasAProxyTest(t *testing.T) {
	root := newApp(nil, nil, nil).Root()
	scripts, _ := filepath.Glob(proxyScripts + "/*.txtar") // the pattern is valid
	row := regexp.MustCompile(`(?m)^(?:(?:via \S+ exonode|start \S+) (.*)|exec exonode (.*) &)$`)
	tested := map[*cobra.Command]bool{}
	for _, name := range scripts {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range row.FindAllStringSubmatch(string(text), -1) {
			c, _, err := root.Find(strings.Fields(m[1] + m[2]))
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
			tested[c] = true
		}
	}
	var all []string
	eachCommand(root, func(c *cobra.Command, words string) {
		all = append(all, words)
		if tested[c] == isLocal(words) {
			t.Errorf("exonode %s must be either in a script in %s, or in localCommands", words, proxyScripts)
		}
	})
	for _, list := range localCommands {
		for _, words := range list {
			if !slices.Contains(all, words) {
				t.Errorf("localCommands has %q, which is no command", words)
			}
		}
	}
}

// TestEveryCommandPassesAStrictProxy runs the scripts. It also fails if a command recovers from the proxy's refusal.
func TestEveryCommandPassesAStrictProxy(t *testing.T) {
	level.Nightly(t, "scripts")
	t.Parallel()
	params := scriptParams(t, proxyScripts)
	params.ContinueOnError = true
	setup := params.Setup
	params.Setup = func(env *testscript.Env) error {
		env.Values[proxyKey{}] = &scriptProxy{t: t}
		return setup(env)
	}
	params.Cmds["proxy"] = startProxy
	params.Cmds["via"] = runViaProxy
	testscript.Run(t, params)
}

type proxyKey struct{}

// scriptProxy is the proxy of one script.
type scriptProxy struct {
	t *testing.T
	*strictproxy.Proxy
}

// startProxy implements `proxy`. It puts the proxy before the node at EXONODE_ADDR, and sets that variable to its address.
func startProxy(ts *testscript.TestScript, _ bool, _ []string) {
	p := ts.Value(proxyKey{}).(*scriptProxy)
	var address string
	p.Proxy, address = strictproxy.Start(p.t, ts.Getenv("EXONODE_ADDR"))
	ts.Setenv("EXONODE_ADDR", address)
}

// runViaProxy implements `via STATUS[,STATUS] COMMAND…`. The command must send a request to the proxy, and exit with such a status.
func runViaProxy(ts *testscript.TestScript, _ bool, args []string) {
	p := ts.Value(proxyKey{}).(*scriptProxy)
	before := p.Requests()
	err := ts.Exec(args[1], args[2:]...)
	status := 0
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		status = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	if !slices.Contains(strings.Split(args[0], ","), strconv.Itoa(status)) {
		ts.Fatalf("exit status %d, want %s", status, args[0])
	}
	if p.Requests() == before {
		ts.Fatalf("the proxy got no request")
	}
}
