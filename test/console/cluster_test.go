// Package console drives the web console in Chromium, against clusters of real processes. `.ci/nightly console` runs it.
//
// With -shots, it saves the pictures in docs/img: console-events.png is explorer-entry-wide-light.png, and
// console-lab.png is lab-split-wide-light.png. Install the font Inter first.
package console

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/kit/processes"
)

// cluster is a running cluster.
type cluster struct {
	*lab.Lab
	t testing.TB
}

// start runs a cluster until the test ends. If it has principals, all callers need a token.
func start(t testing.TB, cfg lab.Config) *cluster {
	t.Helper()
	c := prepare(t, cfg)
	if err := c.StartAll(t.Context()); err != nil {
		t.Fatal(err)
	}
	return c
}

// prepare creates a cluster without starting its nodes.
func prepare(t testing.TB, cfg lab.Config) *cluster {
	t.Helper()
	cfg.Args = append(cfg.Args, "--without-token=")
	l := processes.New(t, cfg)
	t.Cleanup(func() { _ = l.Close() }) // tests kill nodes, so an error here is no failure
	return &cluster{l, t}
}

// token returns a principal's token, or "" for "".
func (c *cluster) token(who string) string {
	c.t.Helper()
	if who == "" {
		return ""
	}
	text, err := os.ReadFile(filepath.Join(c.Credentials(), who+".token"))
	if err != nil {
		c.t.Fatal(err)
	}
	return strings.TrimSpace(string(text))
}

// command returns a command of exonode that calls the cluster as a principal.
func (c *cluster) command(who string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.t.Context(), processes.Binary(c.t), args...)
	cmd.Env = append(lab.Environment(), "EXONODE_ADDR="+strings.Join(c.Addrs(), ","), "EXONODE_TOKEN="+c.token(who))
	if ca := c.Access().CA; ca != "" {
		cmd.Env = append(cmd.Env, "EXONODE_TLS_CA="+ca)
	}
	return cmd
}

// run runs a command that must succeed, and returns its standard output.
func (c *cluster) run(who string, args ...string) string {
	c.t.Helper()
	cmd := c.command(who, args...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("exonode %q: %v\n%s%s", args, err, out, &stderr)
	}
	return string(out)
}

// open opens a view, such as "events/12", on the first node. It signs in as `exonode ui` does.
func (c *cluster) open(who, view string) *page {
	c.t.Helper()
	p := newPage(c.t)
	p.visit(address(c.Addrs()[0], c.token(who), view))
	return p
}
