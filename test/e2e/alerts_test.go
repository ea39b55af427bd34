package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/processes"
)

// In the tests named TestPrometheus…, a real Prometheus scrapes a real cluster. `.ci/nightly alerts` runs them.

const (
	firingUndelivered = `count by (code, severity) (ALERTS{alertname="ExonodeEventsUndelivered", alertstate="firing"})`
	firingRunningOut  = `count by (what, level, severity) (ALERTS{alertname="ExonodeRunningOut", alertstate="firing"})`
)

// needPrometheus skips a test unless Prometheus is installed.
func needPrometheus(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("prometheus"); err != nil {
		t.Skip("needs Debian's package prometheus")
	}
}

// staysQuiet checks that neither alert has ever been pending, and that no node has reported a cause for one.
func (p *prometheus) staysQuiet() {
	p.c.t.Helper()
	p.catchUp()
	p.neverHad(`ALERTS{alertname=~"ExonodeEventsUndelivered|ExonodeRunningOut"}`)
	p.neverHad("exonode_running_out")
	p.neverHad("exonode_undelivered_recent")
}

// firesInTime waits for a set of alerts about undelivered events, which must fire within five minutes of their cause.
func (p *prometheus) firesInTime(cause time.Time, alerts ...string) {
	p.c.t.Helper()
	p.awaitSeries(firingUndelivered, alerts...)
	took := time.Since(cause).Round(time.Second)
	p.c.t.Logf("%q after %v", alerts, took)
	if took > 5*time.Minute {
		p.c.t.Errorf("the alert took %v", took)
	}
}

// namesNone checks that no series has one of some texts in its name or labels. That includes the alerts.
func (p *prometheus) namesNone(texts ...string) {
	p.c.t.Helper()
	series, err := p.query(`{job="exonode"}`)
	must(p.c.t, err)
	all := strings.Join(series, "\n")
	p.c.contains(all, "__name__=exonode_undelivered_total", "__name__=ALERTS ")
	for _, text := range texts {
		if line := regexp.MustCompile(".*" + regexp.QuoteMeta(text) + ".*").FindString(all); line != "" {
			p.c.t.Errorf("a metric names %s: %s", text, line)
		}
	}
}

// TestPrometheusUndelivered first sends what must not raise the alert, and then what must.
func TestPrometheusUndelivered(t *testing.T) {
	level.Nightly(t, "alerts")
	needPrometheus(t)
	t.Parallel()
	const policy = "environment: development\nprotect:\n  - {what: app.forbidden, deny: never}\n"
	c := startWithTokens(t, lab.Config{Policy: []byte(policy), Args: []string{"--workspace-rate", "100"}})
	c.addSender("webshop", "30d")
	c.addSender("importer", "365d")
	c.addSender("retired", "365d")
	p := c.startPrometheus()

	c.as("operator", "token", "revoke", c.tokenID("retired"))
	secret := strings.Repeat("a", 52)
	must(t, os.WriteFile(c.tokenFile("stranger"), []byte("exo_aaaaaaaaaa_"+secret), 0o600))
	must(t, os.WriteFile(c.tokenFile("mistyped"), []byte("exo_"+c.tokenID("webshop")+"_"+secret), 0o600))
	for _, addr := range c.Addrs() {
		for _, who := range []string{"retired", "stranger", "mistyped"} {
			c.isRefused(who, "unauthorized", "--addr", addr)
		}
		c.isRefused("webshop", "denied", "--addr", addr, "--kind", "app.forbidden")
	}
	p.staysQuiet()

	c.setClocks(31 * day)
	c.sends("importer")
	c.isRefused("mistyped", "unauthorized") // the ID is now that of an expired token
	p.catchUp()
	p.neverHad("exonode_undelivered_recent")

	began := time.Now()
	c.isRefused("webshop", "expired", "--addr", c.addr("n2"))
	const refused, slowed = "code=events_refused severity=warning", "code=events_slowed severity=warning"
	p.firesInTime(began, refused)
	began = time.Now()
	c.imports("importer", "app.order", 1000)
	p.firesInTime(began, refused, slowed)
	p.namesNone("webshop", "importer", c.tokenID("webshop"), c.tokenID("importer"))

	c.setClocks(31 * day) // a restart alone ends neither alert
	p.catchUp()
	p.awaitSeries(firingUndelivered, refused, slowed)
	c.setClocks(31*day + 6*time.Minute)
	p.catchUp()
	p.awaitSeries(firingUndelivered)
	c.contains(c.as("operator", "status"), "from webshop", "from importer") // the status remembers them
}

// TestPrometheusRunningOut has a service's token and the only operator's token run out. The alert waits two real minutes.
func TestPrometheusRunningOut(t *testing.T) {
	level.Nightly(t, "alerts")
	needPrometheus(t)
	t.Parallel()
	c := startWithTokens(t, lab.Config{})
	c.addSender("webshop", "40d")
	c.limitOperator("40d")
	p := c.startPrometheus()
	c.setClocks(29 * day)
	c.sends("webshop")
	p.staysQuiet()

	c.setClocks(34 * day)
	began := time.Now()
	p.awaitSeries(firingRunningOut, "level=notice severity=warning what=token", "level=warning severity=critical what=administrators")
	t.Logf("both alerts fire after %v", time.Since(began).Round(time.Second))
	p.namesNone("webshop", c.tokenID("webshop"), c.tokenID("operator"))

	for _, who := range []string{"webshop", "operator"} {
		previous := c.tokenID(who)
		c.renewToken(who, "40d")
		c.as("operator", "token", "revoke", previous)
	}
	p.awaitSeries(firingRunningOut)
}

// TestPrometheusWellRun replaces tokens of an hour in good time and under load, and lets the previous ones lapse.
// Meanwhile, a file is imported twice, and the leader is killed. Each step in time also restarts the nodes.
func TestPrometheusWellRun(t *testing.T) {
	level.Nightly(t, "alerts")
	needPrometheus(t)
	t.Parallel()
	c := startWithTokens(t, lab.Config{})
	senders := []string{"webshop", "billing"}
	for _, who := range senders {
		c.addSender(who, "1h")
	}
	p := c.startPrometheus()
	l := c.startLoadOf("well-run", c.clientOf(senders[0]), c.clientOf(senders[1]))
	l.light.Store(true)

	const rounds, step = 6, 25 * time.Minute // so each token is seen in its last quarter, and after its end
	for round := 1; round <= rounds; round++ {
		c.setClocks(time.Duration(round) * step)
		l.progress(20)
		p.staysQuiet()
		for _, who := range senders {
			c.renewToken(who, "1h")
		}
		l.progress(20)
		switch round {
		case 2:
			c.imports("billing", "app.invoice", 500)
			c.contains(c.imports("billing", "app.invoice", 500), "500 duplicates")
		case 4:
			leader := c.leader()
			c.kill(leader)
			l.progress(20)
			c.start(leader)
		}
		p.staysQuiet()
	}
	l.stop()
	l.check()
	c.contains(c.as("operator", "token", "list", "webshop"), "expired")
}

// TestPrometheusBackups stops one of two following backups. Prometheus has no token, so it sees only the worse one.
func TestPrometheusBackups(t *testing.T) {
	level.Nightly(t, "alerts")
	needPrometheus(t)
	t.Parallel()
	const firing = `count by (alertname, location) (ALERTS{alertname=~"ExonodeBackup.*", alertstate="firing"})`
	c := startCluster(t, lab.Config{})
	a := &advice{c: c}
	dir := t.TempDir()
	near := filepath.Join(dir, "near")
	far := filepath.Join(dir, "far")
	a.follow(near, "--keep", "1h")
	stop := a.follow(far)
	c.awaitSeries(far)
	p := c.startPrometheus()
	p.awaitSeries(`count by (location) (exonode_backup_age_seconds)`, "location=(any)")
	p.neverHad(`ALERTS{alertname=~"ExonodeBackup.*"}`)
	stop()
	p.awaitSeries(firing, "alertname=ExonodeBackupStopped location=(any)")
	a.follow(far)
	p.awaitSeries(firing)
}

// clientOf returns a client that reads a principal's token file for each call.
func (c *cluster) clientOf(who string) *client.Client {
	token := func(context.Context) (string, error) {
		text, err := os.ReadFile(c.tokenFile(who))
		return strings.TrimSpace(string(text)), err
	}
	return processes.Client(c.t, client.Config{Addresses: c.Addrs(), Token: token, RetryFor: patience})
}

// monitorAlert finds the expression and the delay that docs/audit/TRANSPARENCY.md recommends.
var monitorAlert = regexp.MustCompile("Alert on `([^`]+)`, with `for: (\\w+)`")

// TestPromtoolMonitorAlert runs the cases of testdata/monitor_alert_test.yaml on the guide's alert for a monitor.
func TestPromtoolMonitorAlert(t *testing.T) {
	level.Nightly(t, "alerts")
	t.Parallel()
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("needs promtool, from Debian's package prometheus")
	}
	found := monitorAlert.FindSubmatch(contents(t, "../../docs/audit/TRANSPARENCY.md"))
	if found == nil {
		t.Fatal("the guide has no alert")
	}
	dir := t.TempDir()
	rule := fmt.Appendf(nil, "groups: [{name: monitor, rules: [{alert: Monitor, expr: %q, for: %s}]}]", found[1], found[2])
	must(t, os.WriteFile(filepath.Join(dir, "monitor_alert.yaml"), rule, 0o600))
	cases := filepath.Join(dir, "cases.yaml")
	must(t, os.WriteFile(cases, contents(t, "testdata/monitor_alert_test.yaml"), 0o600))
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", cases).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}
