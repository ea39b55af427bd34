package python

import (
	"bufio"
	"context"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/chaostest"
	"github.com/exonode/exonode/client"
)

var installed = flag.String("client", "", "Python `interpreter` that has the client installed; see client.sh")

// block returns the code of docs/apps/PYTHON.md that has a name after its language.
func block(t *testing.T, name string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/apps/PYTHON.md")
	if err != nil {
		t.Fatal(err)
	}
	m := regexp.MustCompile("(?s)\n```\\w+ " + name + "\n(.*?)```").FindSubmatch(page)
	if m == nil {
		t.Fatalf("the page has no block %s", name)
	}
	return string(m[1])
}

// cluster is a lab with TLS, tokens and the page's policy.
type cluster struct {
	*chaostest.Lab
	env []string
}

func startCluster(t *testing.T) cluster {
	t.Helper()
	if *installed == "" {
		t.Skip("`.ci/nightly python-client` runs it")
	}
	policy := block(t, "policy") + "kinds: {order.place: {}, refund.issue: {}}\n"
	lab := chaostest.Start(t, chaostest.Config{Policy: []byte(policy), Principals: true, TLS: true})
	tests, err := filepath.Abs(filepath.Join(clientDir, "tests"))
	if err != nil {
		t.Fatal(err)
	}
	c := cluster{Lab: lab}
	c.env = []string{
		"HOME=" + t.TempDir(), "LAB=" + lab.Dir(), "EXONODE_BINARY=" + os.Getenv("EXONODE_BINARY"),
		"EXONODE_ADDR=" + strings.Join(lab.ClientConfig().Addresses, ","),
		"EXONODE_TLS_CA=" + filepath.Join(lab.Dir(), "api-ca.pem"), "EXONODE_TOKEN_FILE=" + c.credential("operator.token"),
		"PYTHONPATH=" + tests, "PYTHONDONTWRITEBYTECODE=1", "PYTHONUNBUFFERED=1",
		"OPENAI_AGENTS_DISABLE_TRACING=1", "LANGSMITH_TRACING=false",
	}
	return c
}

func (c cluster) credential(name string) string { return filepath.Join(c.Dir(), "credentials", name) }

// exonode runs a command at the last node, which the tests' faults of links spare.
func (c cluster) exonode(t *testing.T, args ...string) string {
	t.Helper()
	a := c.ClientConfig().Addresses
	cmd := exec.CommandContext(t.Context(), os.Getenv("EXONODE_BINARY"), append(args, "--addr", a[2]+","+a[1]+","+a[0])...)
	cmd.Env, cmd.Stderr = c.env, t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("exonode %v: %v\n%s", args, err, out)
	}
	return string(out)
}

func (c cluster) decide(t *testing.T, decision, request string) {
	t.Helper()
	c.exonode(t, "request", decision, request, "--reason", "as eve says", "--yes",
		"--token-file", c.credential("eve.token"), "--key-file", c.credential("eve.key"))
}

// app runs programs as the submitter, in a directory and a workspace of their own.
type app struct {
	cluster
	t              *testing.T
	dir, workspace string
}

func (c cluster) app(t *testing.T) app {
	return app{c, t, t.TempDir(), strings.ToLower(regexp.MustCompile(`\W`).ReplaceAllString(filepath.Base(t.Name()), "-"))}
}

// process is a running program. lines has its standard output and error.
type process struct {
	*exec.Cmd
	t     *testing.T
	input io.WriteCloser
	lines *bufio.Scanner
}

func (a app) start(code string, env ...string) process {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(a.t.Context(), 5*time.Minute)
	a.t.Cleanup(cancel)
	p := process{Cmd: exec.CommandContext(ctx, *installed, "-c", code, "Pay the invoice"), t: a.t}
	p.Dir = a.dir
	p.Env = append(append(p.Env, a.env...), "EXONODE_WORKSPACE="+a.workspace, "EXONODE_TOKEN_FILE="+a.credential("submitter.token"))
	p.Env = append(p.Env, env...)
	out, err := p.StdoutPipe()
	if err == nil {
		p.Stderr, p.lines = p.Stdout, bufio.NewScanner(out)
		p.input, err = p.StdinPipe()
	}
	if err == nil {
		err = p.Start()
	}
	if err != nil {
		a.t.Fatal(err)
	}
	return p
}

// expect waits for a line that matches, and returns the last group.
func (p process) expect(pattern string) string {
	p.t.Helper()
	for p.lines.Scan() {
		p.t.Log(p.lines.Text())
		if m := regexp.MustCompile(pattern).FindStringSubmatch(p.lines.Text()); m != nil {
			return m[len(m)-1]
		}
	}
	p.t.Fatalf("the program ended without %q: %v", pattern, p.Wait())
	return ""
}

// finish waits until the program has succeeded, and returns its remaining output.
func (p process) finish() string {
	p.t.Helper()
	_ = p.input.Close() // the program may have ended
	var rest strings.Builder
	for p.lines.Scan() {
		rest.WriteString(p.lines.Text() + "\n")
	}
	if err := p.Wait(); err != nil {
		p.t.Fatalf("%v\n%s", err, &rest)
	}
	return rest.String()
}

func (p process) kill() {
	p.t.Helper()
	if err := p.Process.Kill(); err != nil {
		p.t.Fatal(err)
	}
	_ = p.Wait() // it reports the signal
}

// paid checks how many payments the bank has made, and how many the chain has.
func (a app) paid(made, recorded int) {
	a.t.Helper()
	bank, _ := os.ReadFile(filepath.Join(a.dir, "payments.txt")) // the first payment creates it
	if strings.Count(string(bank), "ACME 1500") != made {
		a.t.Fatalf("the bank has %q, want %d payments", bank, made)
	}
	reader, err := client.New(a.ClientConfig())
	if err != nil {
		a.t.Fatal(err)
	}
	defer reader.Close()
	var found []string
	for e, err := range reader.List(a.t.Context(), client.ListQuery{Filter: chain.Filter{Workspace: a.workspace, Kind: "payment.send"}}) {
		if err != nil {
			a.t.Fatal(err)
		}
		found = append(found, string(e.Envelope.Payload))
	}
	if len(found) != recorded || recorded > 0 && !strings.Contains(found[0], `"succeeded"`) {
		a.t.Fatalf("the chain has %q, want %d payments", found, recorded)
	}
}
