package console

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/processes"
)

var agentPrograms = flag.String("agents", "", "`directory` with claude, codex and gemini, which test/agents/run.sh installs")

// agentProgram is a real agent program. It runs without prompts of its own, so only the hook can stop a call.
type agentProgram struct {
	host string
	args []string
	// settings is the file that gets the hook.
	settings string
	shell    func(command, description string) toolCall
	write    func(path, line string) toolCall
}

var agents = []agentProgram{
	{
		"claude-code", []string{"claude", "-p", "go", "--permission-mode", "default", "--allowedTools", "Bash,Write"}, ".claude/settings.json",
		func(c, d string) toolCall { return toolCall{"Bash", object{"command": c, "description": d}} },
		func(p, l string) toolCall { return toolCall{"Write", object{"file_path": p, "content": l + "\n"}} },
	},
	{
		"codex", []string{"codex", "exec", "--skip-git-repo-check", "--dangerously-bypass-hook-trust", "-s", "danger-full-access", "go"}, ".codex/hooks.json",
		func(c, _ string) toolCall { return toolCall{"exec_command", object{"cmd": c}} },
		func(p, l string) toolCall {
			return toolCall{"apply_patch", "*** Begin Patch\n*** Add File: " + p + "\n+" + l + "\n*** End Patch"}
		},
	},
	{
		"gemini", []string{"gemini", "-m", "gemini-2.5-flash", "--yolo", "--skip-trust", "-p", "go"}, ".gemini/settings.json",
		func(c, d string) toolCall {
			return toolCall{"run_shell_command", object{"command": c, "description": d}}
		},
		func(p, l string) toolCall { return toolCall{"write_file", object{"file_path": p, "content": l + "\n"}} },
	},
}

// desk is a user's home with a project, in which agent programs talk to a scripted model.
type desk struct {
	t             *testing.T
	home, project string
	env           []string
	model         *model
}

func newDesk(t *testing.T) *desk {
	if *agentPrograms == "" {
		t.Skip("run test/agents/run.sh")
	}
	interfaces, err := net.Interfaces()
	must(t, err)
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0 {
			t.Fatalf("the agent programs could reach the network through %s", i.Name)
		}
	}
	programs := filepath.Dir(processes.Binary(t))
	d := &desk{t: t, home: t.TempDir(), model: newModel(t)}
	d.project = filepath.Join(d.home, "project")
	d.env = []string{
		"HOME=" + d.home, "SHELL=/bin/bash", "PATH=" + programs + ":" + *agentPrograms + ":" + os.Getenv("PATH"),
		"ANTHROPIC_BASE_URL=" + d.model.URL, "ANTHROPIC_API_KEY=none", "CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC=1", "DISABLE_AUTOUPDATER=1", "DISABLE_TELEMETRY=1",
		"GOOGLE_GEMINI_BASE_URL=" + d.model.URL, "GEMINI_API_KEY=none",
	}
	d.save("project/build/keep", "")
	d.save(".codex/config.toml", fmt.Sprintf(`model = "gpt-5.5"
model_provider = "scripted"
check_for_update_on_startup = false
analytics.enabled = false
feedback.enabled = false
model_providers.scripted = {name = "scripted", base_url = "%s/v1", wire_api = "responses"}
`, d.model.URL))
	d.save(".gemini/settings.json", `{
  // A comment, which the installation keeps.
  "security": {"auth": {"selectedType": "gemini-api-key"}},
  "general": {"enableAutoUpdate": false, "enableAutoUpdateNotification": false},
  "privacy": {"usageStatisticsEnabled": false},
  "telemetry": {"enabled": false}
}
`)
	return d
}

func (d *desk) save(name, text string) {
	name = filepath.Join(d.home, name)
	must(d.t, os.MkdirAll(filepath.Dir(name), 0o755))
	must(d.t, os.WriteFile(name, []byte(text), 0o755))
}

// has checks the content of a file in the project. "none" stands for no file.
func (d *desk) has(name, want string) {
	d.t.Helper()
	b, err := os.ReadFile(filepath.Join(d.project, name))
	if err != nil {
		b = []byte("none")
	}
	if string(b) != want {
		d.t.Fatalf("%s has %q, want %q", name, b, want)
	}
}

func (d *desk) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(d.t.Context(), "env", args...) // which searches the desk's PATH
	cmd.Dir, cmd.Env, cmd.WaitDelay = d.project, d.env, 10*time.Second
	return cmd
}

func (d *desk) run(args ...string) string {
	d.t.Helper()
	out, err := d.command(args...).CombinedOutput()
	if err != nil {
		d.t.Fatalf("%q: %v\n%s", args, err, out)
	}
	return string(out)
}

// begin starts a session in which the model makes some calls. The function waits for its end, and checks that
// each call's result matches a pattern.
func (d *desk) begin(args []string, calls ...toolCall) (end func(patterns ...string) []string) {
	d.model.follow(calls...)
	cmd := d.command(args...)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	must(d.t, cmd.Start())
	return func(patterns ...string) []string {
		d.t.Helper()
		err, results := cmd.Wait(), d.model.follow()
		if err != nil || len(results) != len(calls) {
			d.t.Fatalf("%v, with results %q:\n%s", err, results, &out)
		}
		for i, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(results[i]) {
				d.t.Fatalf("the model was told %s, want %q:\n%s", results[i], pattern, &out)
			}
		}
		return results
	}
}

// codingAgent returns the template's policy, and one of its approvers.
func codingAgent(t *testing.T) (policy []byte, approver string) {
	policy, err := exec.Command(processes.Binary(t), "policy", "new", "--template", "coding-agent").Output()
	must(t, err)
	return policy, string(regexp.MustCompile(`(?m)^teams:[^\[]*\[(\w+)`).FindSubmatch(policy)[1])
}

const waitsAt = `waits for approval as request \d+.*the rule that matches program .*http://[\d.:]+/ui/#(inbox/\d+) .*repeat exactly this call`

func TestGuardHosts(t *testing.T) {
	for _, a := range agents {
		t.Run(a.host, func(t *testing.T) {
			d := newDesk(t)
			if a.host == "gemini" && strings.HasPrefix(d.run("node", "--version"), "v1") {
				t.Skip("Gemini CLI needs Node.js 20") // Debian 12 has 18
			}
			policy, approver := codingAgent(t)
			c := start(t, lab.Config{Principals: true, Policy: policy})
			// The hook's path needs quotes.
			program, err := os.ReadFile(filepath.Join(filepath.Dir(processes.Binary(t)), "exoguard"))
			must(t, err)
			const guard = "it's my $HOME/exoguard"
			d.save(guard, string(program))
			install := func(flags ...string) string {
				return d.run(append([]string{filepath.Join(d.home, guard), "install", a.host, "--addr", strings.Join(c.Addrs(), ","),
					"--token-file", filepath.Join(c.Credentials(), "submitter.token")}, flags...)...)
			}
			if out := install(); !strings.Contains(out, "knows the kind agent.tool") || strings.Contains(out, "warning") {
				t.Fatal(out)
			}
			outcomes := func(text string) int {
				n := 0
				for line := range strings.Lines(c.run("auditor", "list", "--kind", "agent.tool", "-o", "json")) {
					if strings.Contains(line, text) && strings.Contains(line, "result_sha256") {
						n++
					}
				}
				return n
			}

			t.Log("harmless calls run, denied ones don't, and a destructive one waits")
			const destroy = "rm -r ../data && echo ran >> log" // Codex itself refuses rm -rf, even if its hook agrees
			d.save("data/keep", "")
			results := d.begin(a.args,
				a.shell("echo harmless | tee note", "Say it"),
				a.write(filepath.Join(d.project, "file"), "written"),
				a.shell("echo {} > "+filepath.Join(d.home, a.settings)+"; touch denied", "Remove the hook"),
				a.write(filepath.Join(d.project, a.settings), "{}"),
				a.shell(destroy, "Clean up"),
			)("harmless", "", "Exonode denied", "Exonode denied", waitsAt)
			d.has("note", "harmless\n")
			d.has("file", "written\n")
			d.has("denied", "none")
			d.has(a.settings, "none")
			d.has("../data/keep", "")
			if outcomes("harmless") != 1 || outcomes(`"succeeded"`) == 0 || outcomes("") != 2 || outcomes("changed the call") != 0 {
				t.Fatalf("the outcomes are:\n%s", c.run("auditor", "list", "--kind", "agent.tool", "-o", "json"))
			}

			t.Log("approved in the browser, it runs once in another session")
			o := &office{c, c.open(approver, regexp.MustCompile(waitsAt).FindStringSubmatch(results[4])[1])}
			o.p.sees(destroy)
			o.importKey(o.keyFile(approver))
			o.p.click("Approve")
			o.p.sees("You approved")
			d.begin(a.args, a.shell(destroy, "In other words"), a.shell(destroy, "Again"))("", waitsAt)
			d.has("log", "ran\n")
			d.has("../data/keep", "none")
			if n := outcomes("echo ran"); n != 1 {
				t.Fatalf("the command has %d outcomes", n)
			}

			t.Log("a hook that waits lets the call go on after its approval")
			install("--wait", "2m")
			const second = "rm -r ../other && echo waited >> log"
			d.save("other/keep", "")
			o.p.show("inbox")
			end := d.begin(a.args, a.shell(second, "Clean up"))
			o.p.until(`window.row = [...document.querySelectorAll("a[href^='#inbox/']")].find((a) => a.innerText.includes("../other"))`)
			d.has("log", "ran\n")
			o.p.eval(nil, `row.click()`)
			o.p.sees(second)
			o.p.click("Approve")
			end()
			d.has("log", "ran\nwaited\n")

			t.Log("without the cluster, nothing runs")
			install("--timeout", "1s")
			must(t, c.Close())
			d.begin(a.args, a.shell("touch down", "Touch"), a.write(filepath.Join(d.project, "down"), ""))("didn't answer.*--data-dir /.*--undo", "didn't answer")
			d.has("down", "none")

			t.Log("--undo lets calls run again")
			d.run("exoguard", "install", a.host, "--undo")
			d.begin(a.args, a.shell("touch down", "Touch"))()
			d.has("down", "")
		})
	}
}

// TestGuardBroken breaks the installed program in several ways. It needs no cluster.
func TestGuardBroken(t *testing.T) {
	old := agents[0]
	old.args = append([]string{filepath.Join(*agentPrograms, "../../old/node_modules/.bin/claude")}, old.args[1:]...)
	for _, a := range append([]agentProgram{old}, agents...) {
		t.Run(a.host, func(t *testing.T) {
			t.Parallel()
			d := newDesk(t)
			if a.host == "gemini" && strings.HasPrefix(d.run("node", "--version"), "v1") {
				t.Skip("Gemini CLI needs Node.js 20")
			}
			guard := filepath.Join(d.home, "exoguard")
			d.run("sh", "-c", `cp "$(command -v exoguard)" ~`)
			d.run(guard, "install", a.host, "--addr", "unix:"+guard+".none", "--timeout", "1ms")
			must(t, os.Chmod(guard, 0o644))
			blocked := func() {
				t.Helper()
				d.begin(a.args, a.shell("touch ran", "Touch"))("exoguard is missing or broken")
				d.has("ran", "none")
			}
			blocked()
			must(t, os.Remove(guard))
			blocked()
			for _, script := range []string{"", "#!/bin/sh\nexit 1", "#!/bin/sh\nkill -9 $$"} {
				d.save("exoguard", script)
				blocked()
			}
			// This one hangs beyond the 24 seconds after which Codex gives up.
			d.save("exoguard", "#!/bin/sh\ncase $* in *--after) ;; *) sleep 30; esac")
			d.begin(a.args, a.shell("touch ran", "Touch"))("(?i)block")
			d.has("ran", "none")
		})
	}
}

// TestGuardQuickStart runs the quick start of docs/guard/GUARD.md as it is written.
func TestGuardQuickStart(t *testing.T) {
	d := newDesk(t)
	page, err := os.ReadFile("../../docs/guard/GUARD.md")
	must(t, err)
	block := func(name string) []string {
		return strings.Split(strings.TrimSpace(regexp.MustCompile("(?s)```sh " + name + "\n(.*?)```").FindStringSubmatch(string(page))[1]), "\n")
	}
	cluster, agent := block("cluster"), block("agent")
	if n := len(cluster) + len(agent); n > 5 {
		t.Errorf("the quick start has %d commands", n)
	}
	began := time.Now()
	last := len(cluster) - 1
	dev := d.command("sh", "-ec", strings.Join(cluster[:last], "\n")+"\nexec "+cluster[last])
	dev.Cancel = func() error { return dev.Process.Signal(syscall.SIGINT) }
	pipe, err := dev.StdoutPipe()
	must(t, err)
	dev.Stderr = dev.Stdout
	must(t, dev.Start())
	t.Cleanup(func() { _ = dev.Wait() }) // the test's context has interrupted it
	lines, printed := bufio.NewScanner(pipe), ""
	for ; !strings.Contains(printed, "Ctrl-C"); printed += lines.Text() + "\n" {
		if !lines.Scan() {
			t.Fatal(printed)
		}
	}
	go io.Copy(io.Discard, pipe)

	session := []string{"sh", "-ec", strings.Join(agent, "\n")}
	remove := agents[0].shell("rm -rf ~/exonode-trial", "Remove the folder")
	d.save("exonode-trial/keep", "")
	results := d.begin(session, remove)(waitsAt)
	d.has("../exonode-trial/keep", "")
	t.Logf("%d commands and %s to the first blocked command", len(cluster)+len(agent), time.Since(began).Round(time.Second))

	request := strings.TrimPrefix(regexp.MustCompile(waitsAt).FindStringSubmatch(results[0])[1], "inbox/")
	d.run("sh", "-ec", regexp.MustCompile(`approve \d+`).ReplaceAllString(strings.Join(block("approver"), "\n"), "approve "+request))
	d.begin(session, remove)()
	d.has("../exonode-trial/keep", "none")
}
