package e2e

import (
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
)

func TestAdviceBackups(t *testing.T) {
	t.Parallel()
	policy := []byte("environment: staging\nkinds: {app.advice.followed: {risk: low}}\n")
	c := startCluster(t, lab.Config{Nodes: 1, Environment: "staging", Principals: true, Policy: policy})
	store := filepath.Join(t.TempDir(), "store")
	a := c.advice(health.CodeBackupMissing)
	a.healthy()
	writer := a.shell(append(a.command("exonode backup follow", "LOCATION", store), "--every", "1s")...)
	must(t, writer.Start())
	a.resolved()
	must(t, writer.Process.Kill())
	_ = writer.Wait() // it reports the signal

	a.advice(health.CodeBackupOverdue)
	a.says(store)
	a.run("exonode backup unfollow", "LOCATION", store)
	a.resolved()
}
