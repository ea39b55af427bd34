package main

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/client/clienttest"
	"github.com/exonode/exonode/test/kit/strictproxy"
)

// TestCommandsPassAStrictProxy fails for a new command until it has a row.
func TestCommandsPassAStrictProxy(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", home)
	node := clienttest.Start(t)
	node.Register("agent.tool")
	proxy, address := strictproxy.Start(t, node.Addr())
	rows := map[string]struct {
		args  []string
		input string
	}{
		"hook": {
			args:  []string{"claude-code", "--addr", address, "--state", filepath.Join(home, "hook")},
			input: `{"hook_event_name":"PreToolUse","session_id":"s","tool_use_id":"1","cwd":"/","tool_name":"Bash","tool_input":{"command":"ls"}}`,
		},
		"install": {args: []string{"claude-code", "--addr", address, "--file", filepath.Join(home, "settings.json")}},
		"mcp": {
			args:  []string{"--addr", address, "--state", filepath.Join(home, "mcp"), "--", "cat"},
			input: `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"read","arguments":{}}}` + "\n",
		},
	}
	for name := range commands {
		row, found := rows[name]
		if !found {
			t.Errorf("exoguard %s has no row", name)
			continue
		}
		before := proxy.Requests()
		var stdout, stderr bytes.Buffer
		status := run(append([]string{name}, row.args...), strings.NewReader(row.input), &stdout, &stderr)
		complained := strings.Contains(stdout.String(), "has not run")
		if status != 0 || proxy.Requests() == before || complained {
			t.Errorf("exoguard %s: status %d after %d requests:\n%s%s", name, status, proxy.Requests()-before, &stdout, &stderr)
		}
	}
}
