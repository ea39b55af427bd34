package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/internal/faults"
	"github.com/exonode/exonode/test/kit/processes"
)

// This file has the steps for tests in which principals hold tokens while time passes.

const day = 24 * time.Hour

// startWithTokens starts a cluster that serves nobody without a token, and whose clocks can be set.
func startWithTokens(t *testing.T, cfg lab.Config) *cluster {
	t.Helper()
	cfg.Principals = true
	cfg.Tokens = true
	cfg.Chaos = true
	c := newCluster(t, cfg)
	c.client = processes.Client(t, c.OwnConfig())
	must(t, c.StartAll(c.ctx))
	c.identify()
	return c
}

// setClocks restarts all nodes with their clocks ahead of the machine's. A running leader doesn't follow such a jump.
func (c *cluster) setClocks(ahead time.Duration) {
	c.t.Helper()
	plan := faults.Plan{Clock: faults.Clock{Offset: faults.Duration(ahead)}}
	names := c.running()
	for _, name := range names {
		c.stop(name)
		must(c.t, c.WritePlan(name, plan))
	}
	c.start(names...)
}

func (c *cluster) tokenFile(who string) string { return filepath.Join(c.Credentials(), who+".token") }

// tokenID returns the ID of the token in a principal's file.
func (c *cluster) tokenID(who string) string {
	c.t.Helper()
	return strings.Split(string(contents(c.t, c.tokenFile(who))), "_")[1]
}

// commandAs prepares a command that calls the cluster with the token in a principal's file.
func (c *cluster) commandAs(who string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(c.ctx, exonode, args...)
	cmd.Env = append(lab.Environment(), "EXONODE_ADDR="+strings.Join(c.Addrs(), ","), "EXONODE_TOKEN_FILE="+c.tokenFile(who))
	return cmd
}

// as runs a command that must succeed, and returns its output.
func (c *cluster) as(who string, args ...string) string {
	c.t.Helper()
	out, err := c.commandAs(who, args...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("exonode %s, as %s: %v\n%s", strings.Join(args, " "), who, err, out)
	}
	return string(out)
}

// renewToken issues a token, and puts it in the principal's file. It doesn't revoke the previous one.
func (c *cluster) renewToken(who, ttl string) (output string) {
	c.t.Helper()
	next := filepath.Join(c.t.TempDir(), "token")
	output = c.as("operator", "token", "issue", who, "--ttl", ttl, "--out", next)
	c.handOver(who, next)
	return output
}

// handOver moves a new token into a principal's file.
func (c *cluster) handOver(who, file string) {
	c.t.Helper()
	must(c.t, os.Rename(file, c.tokenFile(who)))
}

// addSender gives a new submitter a token, and uses that once.
func (c *cluster) addSender(who, ttl string) {
	c.t.Helper()
	c.as("operator", "grant", "add", who, "submitter")
	c.renewToken(who, ttl)
	c.sends(who)
}

// limitOperator replaces the only operator's lasting token with one that expires. It returns the revocation's output.
func (c *cluster) limitOperator(ttl string) string {
	c.t.Helper()
	lasting := c.tokenID("operator")
	c.renewToken("operator", ttl)
	return c.as("operator", "token", "revoke", lasting)
}

// sends submits an event, which the cluster must accept.
func (c *cluster) sends(who string, flags ...string) {
	c.t.Helper()
	c.as(who, append([]string{"submit", "--kind", "app.order", "--data", "{}"}, flags...)...)
}

// isRefused submits an event, which must fail with a text. The flags may replace its kind.
func (c *cluster) isRefused(who, text string, flags ...string) {
	c.t.Helper()
	out, err := c.commandAs(who, append([]string{"submit", "--kind", "app.order", "--data", "{}"}, flags...)...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), text) {
		c.t.Fatalf("the event of %s must fail with %q: %v\n%s", who, text, err, out)
	}
}

// imports submits a file of n records with the IDs 0 to n-1, and returns the command's output.
func (c *cluster) imports(who, kind string, n int) string {
	c.t.Helper()
	var records []byte
	for i := range n {
		records = fmt.Appendf(records, "{\"number\":\"%s-%d\"}\n", kind, i)
	}
	file := filepath.Join(c.t.TempDir(), "records.jsonl")
	must(c.t, os.WriteFile(file, records, 0o600))
	return c.as(who, "submit", "--raw", "--file", file, "--kind", kind, "--id-from", ".number")
}

// awaitOutput repeats a command until done accepts its output.
func (c *cluster) awaitOutput(what string, command func() *exec.Cmd, done func(output string) bool) {
	c.t.Helper()
	tick := time.NewTicker(300 * time.Millisecond) // each attempt starts a process
	defer tick.Stop()
	c.await(what, func(context.Context) (bool, error) {
		out, err := command().CombinedOutput()
		if err == nil && done(string(out)) {
			return true, nil
		}
		<-tick.C
		return false, fmt.Errorf("%v: %s", err, out)
	})
}
