package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
)

// TestStatusOfALostSite stops one of five members, and then all voters. The cluster has an archive, a destination and a backup.
func TestStatusOfALostSite(t *testing.T) {
	t.Parallel()
	url, repair := startReceiver(t)
	repair()
	destinations := fmt.Sprintf("siem: {webhook: %q, secret-file: secret}", url)
	f := startForwarding(t, lab.Config{Archive: true}, destinations)
	for _, name := range []string{"n4", "n5"} {
		_, err := f.AddStandby()
		must(t, err)
		f.edit(name, destinations)
		f.start(name)
	}
	a := &advice{c: f.cluster, addrs: f.Addrs()}
	store := filepath.Join(t.TempDir(), "store")
	a.follow(store)
	f.awaitSeries(store)

	f.kill("n2")
	a.fitsAScreen(health.CodeNodeDown, "warning: n2 does not answer", "\n  Start it")
	f.kill("n1")
	f.kill("n3")
	a.fitsAScreen(health.CodeQuorumLost, " do not answer [quorum_lost]", "\n  Start them, or restore their connection. If the whole site is lost")
}

// fitsAScreen waits until the status has one item that isn't about the test's host. Its text must then have some parts.
func (a *advice) fitsAScreen(code health.Code, parts ...string) {
	a.c.t.Helper()
	a.await("only "+string(code), func(r health.Report, _ int) bool {
		for i, item := range r.Items {
			ofHost := item.Code == health.CodeDataEphemeral || item.Code == health.CodeDiskLow
			if i > 0 && !ofHost {
				return false
			}
		}
		return len(r.Items) > 0 && r.Items[0].Code == code
	})
	out, _ := a.shell("status").Output() // the exit status is the state
	a.c.t.Logf("%s", out)
	a.c.contains(string(out), parts...)
	if lines := strings.Count(string(out), "\n"); lines > 24 {
		a.c.t.Errorf("the status has %d lines", lines)
	}
}
