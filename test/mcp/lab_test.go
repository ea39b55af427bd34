// Package mcp tests exoguard mcp with a node, the official MCP clients and the reference servers. run.sh installs them.
package mcp

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

var (
	bin      = flag.String("bin", "", "directory with exonode and exoguard")
	programs = flag.String("programs", "", "directory in which run.sh has installed the clients and servers")
)

const policy = `
environment: production
kinds: {agent.tool: {risk: low}, agent.tool.define: {risk: low}}
protect:
  - {what: agent.tool, if: "tool == 'move_file'", deny: Files stay where they are}
  - {what: agent.tool, if: "tool == 'edit_file' && input.path.endsWith('.conf') || tool == 'pay' && input.amount > 100", by: owners}
  - {what: agent.tool.define, if: "change != 'first'", by: owners}
teams: {owners: [ann, bob]}
`

// lab is a node, and a directory in which one of the clients runs.
type lab struct {
	t          *testing.T
	home, work string
	env        []string
	client     []string
	stopNode   func()
}

func eachClient(t *testing.T, test func(*lab)) {
	if *programs == "" {
		t.Skip("`.ci/nightly mcp` runs it")
	}
	for name, client := range map[string][]string{
		"python":     {*programs + "/venv/bin/python", *programs + "/client.py"},
		"typescript": {"node", *programs + "/client.mjs"},
	} {
		t.Run(name, func(t *testing.T) { test(newLab(t, client)) })
	}
}

func newLab(t *testing.T, client []string) *lab {
	l := &lab{t: t, home: t.TempDir(), work: t.TempDir(), client: client}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	l.check(err)
	addr := listener.Addr().(*net.TCPAddr)
	l.check(listener.Close())
	l.env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + l.home, "EXONODE_ADDR=" + addr.String()}
	l.check(os.WriteFile(l.home+"/policy.yaml", []byte(policy), 0o600))

	node := l.command(*bin+"/exonode", "dev", "--nodes=1", fmt.Sprint("--port=", addr.Port), "--policy", l.home+"/policy.yaml", "--data-dir", l.home+"/cluster")
	node.Stderr = t.Output()
	l.check(node.Start())
	l.stopNode = sync.OnceFunc(func() {
		_ = node.Process.Signal(os.Interrupt)
		_ = node.Wait()
	})
	t.Cleanup(l.stopNode)
	for tick, limit := time.Tick(100*time.Millisecond), time.Now().Add(time.Minute); ; <-tick {
		if l.command(*bin+"/exonode", "--token-file", l.credential("auditor.token"), "list", "--limit=1").Run() == nil || time.Now().After(limit) {
			break
		}
	}
	l.as("auditor", "list", "--limit=1")
	return l
}

func (l *lab) check(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *lab) command(words ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Minute)
	l.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Env, cmd.Dir, cmd.WaitDelay = l.env, l.work, time.Second
	return cmd
}

func (l *lab) credential(name string) string {
	return filepath.Join(l.home, "cluster", "credentials", name)
}

// as runs exonode as a principal.
func (l *lab) as(principal string, args ...string) string {
	l.t.Helper()
	out, err := l.command(append([]string{*bin + "/exonode", "--token-file", l.credential(principal + ".token")}, args...)...).CombinedOutput()
	if err != nil {
		l.t.Fatalf("exonode %q: %v\n%s", args, err, out)
	}
	return string(out)
}

// request returns the number of the request that an answer names.
func (l *lab) request(answer string) string {
	l.t.Helper()
	m := regexp.MustCompile(`waits for approval as request (\d+)`).FindStringSubmatch(answer)
	if m == nil {
		l.t.Fatalf("the call doesn't wait: %s", answer)
	}
	return m[1]
}

func (l *lab) approve(request string) {
	l.t.Helper()
	l.as("ann", "request", "approve", request, "--key-file", l.credential("ann.key"))
}

// count returns the number of entries of a kind whose payload satisfies a condition.
func (l *lab) count(kind, where string) int {
	return strings.Count(l.as("auditor", "list", "--kind", kind, "--where", where, "--limit=0", "-o", "json"), `"`+kind+`"`)
}

func (l *lab) write(name, content string) {
	l.check(os.WriteFile(filepath.Join(l.work, name), []byte(content), 0o600))
}

// read returns "" if the file doesn't exist.
func (l *lab) read(name string) string {
	b, err := os.ReadFile(filepath.Join(l.work, name))
	if !errors.Is(err, os.ErrNotExist) {
		l.check(err)
	}
	return string(b)
}

func (l *lab) equal(what string, got, want any) {
	l.t.Helper()
	if got != want {
		l.t.Errorf("%s: got %.3000s, want %.3000s", what, fmt.Sprint(got), fmt.Sprint(want))
	}
}

func (l *lab) contains(text string, parts ...string) {
	l.t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			l.t.Errorf("%q is missing from %.3000s", part, text)
		}
	}
}

// guarded puts the guard in front of a server.
func (l *lab) guarded(server ...string) []string {
	return append([]string{"env", "EXONODE_TOKEN_FILE=" + l.credential("submitter.token"), *bin + "/exoguard", "mcp", "--wait=1s", "--"}, server...)
}

// session is a client that is connected to a server.
type session struct {
	*lab
	in    io.Writer
	out   *bufio.Reader
	close func()
}

func (l *lab) connect(server ...string) *session {
	cmd := l.command(append(l.client[:2:2], server...)...)
	cmd.Stderr = l.t.Output()
	in, err := cmd.StdinPipe()
	l.check(err)
	out, err := cmd.StdoutPipe()
	l.check(err)
	l.check(cmd.Start())
	s := &session{l, in, bufio.NewReader(out), sync.OnceFunc(func() {
		if err := errors.Join(in.Close(), cmd.Wait()); err != nil {
			l.t.Errorf("the client: %v", err)
		}
	})}
	l.t.Cleanup(s.close)
	return s
}

type object = map[string]any

func (s *session) do(method string, params object) string {
	s.t.Helper()
	if params == nil {
		params = object{}
	}
	s.check(json.NewEncoder(s.in).Encode(object{"method": method, "params": params}))
	answer, err := s.out.ReadString('\n')
	s.check(err)
	return answer
}

func (s *session) call(tool string, arguments object) string {
	s.t.Helper()
	return s.do("tools/call", object{"name": tool, "arguments": arguments})
}
