package console

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/processes"
)

var hookCalls = flag.Int("hook-calls", 0, "`number` of calls that TestHookCost measures")

// mostOfCurl limits a hook's time, as a multiple of curl's in the same run. Both start a process and commit one entry.
const mostOfCurl = 1.5

// TestHookCost times the hooks of permitted calls from their start to their exit, on three nodes. In turns with
// them, curl submits an event, which gives the baseline for this machine.
func TestHookCost(t *testing.T) {
	level.Nightly(t, "guard-cost")
	if *hookCalls == 0 {
		t.Skip("run make guard-bench")
	}
	policy, _ := codingAgent(t)
	c := start(t, lab.Config{Principals: true, Policy: policy})
	state := t.TempDir()
	type hookEvents map[string][]struct{ Hooks []struct{ Command string } }
	installed := map[string]hookEvents{} // by node
	for _, node := range c.Addrs() {
		file := filepath.Join(t.TempDir(), "settings.json")
		install := exec.Command(filepath.Join(filepath.Dir(processes.Binary(t)), "exoguard"), "install", "claude-code", "--file", file, "--addr", node,
			"--state", state, "--token-file", filepath.Join(c.Credentials(), "submitter.token"))
		install.Env = lab.Environment()
		must(t, install.Run())
		b, err := os.ReadFile(file)
		must(t, err)
		settings := struct{ Hooks hookEvents }{}
		must(t, json.Unmarshal(b, &settings))
		installed[node] = settings.Hooks
	}
	took := map[string][]time.Duration{}
	measure := func(name, input, want string, args ...string) {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Env, cmd.Stdin = lab.Environment(), strings.NewReader(input)
		began := time.Now()
		out, err := cmd.CombinedOutput()
		took[name] = append(took[name], time.Since(began))
		if err != nil || !strings.HasPrefix(string(out), want) {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
	}
	for i := range *hookCalls {
		node := c.Addrs()[i%len(c.Addrs())]
		for _, event := range []string{"PreToolUse", "PostToolUse"} {
			measure(event, fmt.Sprintf(`{"hook_event_name":%q,"session_id":"s","cwd":"/project","tool_use_id":"%d","tool_name":"Bash",`+
				`"tool_input":{"command":"go test ./... | tail -n %[2]d"},"tool_response":{"stdout":"ok"}}`, event, i), "{}\n",
				"sh", "-c", installed[node][event][0].Hooks[0].Command)
		}
		measure("curl", "", "{", "curl", "-sS", "--fail-with-body", "--noproxy", "*", "http://"+node+"/v1/events", "-H", "authorization: Bearer "+c.token("submitter"),
			"-H", "ce-specversion: 1.0", "-H", fmt.Sprint("ce-id: ", i), "-H", "ce-source: /bench", "-H", "ce-type: artifact.store",
			"-H", "content-type: application/json", "-d", `{"hash":"abc","size":3,"content_type":"text/plain"}`)
	}
	medians := map[string]time.Duration{}
	for _, name := range []string{"PreToolUse", "PostToolUse", "curl"} {
		times := took[name]
		slices.Sort(times)
		medians[name] = times[len(times)/2]
		t.Logf("%-11s median %4.1f ms, 95th percentile %4.1f ms", name, medians[name].Seconds()*1000, times[len(times)*95/100].Seconds()*1000)
	}
	for _, hook := range []string{"PreToolUse", "PostToolUse"} {
		if ratio := float64(medians[hook]) / float64(medians["curl"]); ratio > mostOfCurl {
			t.Errorf("%s takes %.2f times as long as curl, and may take %.2f times as long", hook, ratio, mostOfCurl)
		}
	}
}
