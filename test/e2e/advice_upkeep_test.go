package e2e

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
)

// exits checks the exit status of `exonode status` with some flags.
func (a *advice) exits(want int, flags ...string) {
	a.c.t.Helper()
	cmd := a.shell(append([]string{"status"}, flags...)...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != want {
		a.c.t.Errorf("status %q: %v, want exit status %d\n%s", flags, err, want, out)
	}
}

// isNotice checks that the problem is a notice, which changes no exit status.
func (a *advice) isNotice() {
	a.c.t.Helper()
	if a.Severity != health.Notice {
		a.c.t.Errorf("%s is a %s", a.Code, a.Severity)
	}
	a.exits(0)
}

// readyz returns the status and body of a node's /readyz.
func (c *cluster) readyz(name string) string {
	c.t.Helper()
	req, err := http.NewRequestWithContext(c.ctx, http.MethodGet, "http://"+c.addr(name)+"/readyz", nil)
	must(c.t, err)
	resp, err := http.DefaultClient.Do(req)
	must(c.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	must(c.t, err)
	return fmt.Sprintf("%s: %s", resp.Status, body)
}

// TestAdviceTokenRunsOut replaces a service's token in its last quarter. The service loses no event when that expires.
func TestAdviceTokenRunsOut(t *testing.T) {
	t.Parallel()
	c := startWithTokens(t, lab.Config{Nodes: 1})
	c.addSender("shop", "40d")
	c.setClocks(31 * day)
	c.sends("shop")
	a := c.advice(health.CodeRunningOut)
	a.isNotice()
	a.says("token "+c.tokenID("shop")+" of shop expires", "once that is approved")
	old := c.tokenID("shop")
	replace := a.command("exonode token replace", "FILE", c.tokenFile("shop"))
	out, _ := a.shell(replace...).CombinedOutput() // its status is 4, since nothing has used the new token
	if c.tokenID("shop") == old {
		t.Fatalf("the file still has the old token: %s", out)
	}
	c.sends("shop")
	c.setClocks(32 * day)
	c.sends("shop")
	c.contains(a.exonode(replace...), old+" no longer works")
	a.resolved()

	c.setClocks(41 * day)
	c.sends("shop")
	a.resolved()
}

// TestAdviceLockOut lets the only operator's token come within a week of its end.
func TestAdviceLockOut(t *testing.T) {
	t.Parallel()
	c := startWithTokens(t, lab.Config{Nodes: 1})
	ready := c.readyz("n1")
	c.contains(ready, "200 OK")
	c.contains(c.limitOperator("40d"), "locks the administrators out")

	c.setClocks(31 * day)
	a := c.advice(health.CodeRunningOut)
	a.says("locks the administrators out")
	a.isNotice()

	c.setClocks(34 * day)
	a.advice(health.CodeRunningOut)
	a.says("locks the administrators out")
	if a.Severity != health.Warning {
		t.Errorf("six days before the lock-out, the problem is a %s", a.Severity)
	}
	a.exits(4)
	a.exits(4, "--ignore", string(health.CodeEventsRefused))
	a.exits(0, "--ignore", string(health.CodeRunningOut))
	if now := c.readyz("n1"); now != ready {
		t.Errorf("/readyz has changed from %q to %q", ready, now)
	}

	next := filepath.Join(t.TempDir(), "token")
	a.run("exonode token issue", "FILE", next)
	c.handOver("operator", next)
	a.healthy()
	c.setClocks(41 * day) // the previous token lapses without a revocation
	a.resolved()
	c.renewToken("operator", "40d")
}

// TestAdviceEventsRefused gives a sender whose token has expired a new one. Only history then stays, for a week.
func TestAdviceEventsRefused(t *testing.T) {
	t.Parallel()
	c := startWithTokens(t, lab.Config{Nodes: 1})
	c.addSender("shop", "30d")
	c.setClocks(31 * day)
	c.isRefused("shop", "expired", "--id", "missed")
	a := c.advice(health.CodeEventsRefused)
	a.isNotice()
	a.says("from shop", c.tokenID("shop")+" has expired", "have the missing events sent again")
	next := filepath.Join(t.TempDir(), "token")
	a.run("exonode token issue", "DURATION", "90d", "FILE", next)
	c.handOver("shop", next)
	c.sends("shop", "--id", "missed")
	a.isHistory()

	c.setClocks(37 * day)
	a.advice(health.CodeEventsRefused)
	c.setClocks(38*day + time.Hour)
	a.resolved()
}

// TestAdviceEventsOfUnknownKind registers the kind of a sender's refused events.
func TestAdviceEventsOfUnknownKind(t *testing.T) {
	t.Parallel()
	c := startWithTokens(t, lab.Config{Nodes: 1, Policy: []byte("environment: development\nunknown_kinds: refuse\n")})
	c.isRefused("submitter", "unknown_kind", "--kind", "invoice.send")
	a := c.advice(health.CodeEventsRefused)
	a.says("from submitter", "the kind is not registered")
	a.run("exonode catalog register")
	c.sends("submitter", "--kind", "invoice.send")
	a.isHistory()
	a.exonode("catalog", "register", "app.advice.followed") // resolved submits that kind
	c.setClocks(7*day + time.Hour)
	a.resolved()
}

// TestAdviceEventsSlowed raises the rate that a workspace has exceeded. The same load then renews no notice.
func TestAdviceEventsSlowed(t *testing.T) {
	t.Parallel()
	rate := "50"
	c := startWithTokens(t, lab.Config{Nodes: 1, NodeArgs: func(lab.Node) []string { return []string{"--workspace-rate", rate} }})
	c.imports("submitter", "app.order", 300)
	a := c.advice(health.CodeEventsSlowed)
	a.isNotice()
	a.says("from submitter", "raise --workspace-rate")
	c.stop("n1")
	rate = "5000"
	c.start("n1")
	a.advice(health.CodeEventsSlowed) // a restart doesn't end it

	c.setClocks(7*day + time.Hour)
	c.imports("submitter", "app.refund", 300)
	a.resolved()
}

// isHistory waits until the problem is one item about the past, without a remedy.
func (a *advice) isHistory() {
	a.c.t.Helper()
	a.await("history", func(r health.Report, _ int) bool {
		items := slices.DeleteFunc(r.Items, func(i health.Item) bool { return i.Code != a.Code })
		return len(items) == 1 && items[0].Past && items[0].Remedy == "" && !strings.Contains(r.Summary, "refusing")
	})
}
