package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"filippo.io/age"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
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

// follow runs a following backup until the test ends, or calls stop.
func (a *advice) follow(args ...string) (stop func()) {
	writer := a.shell(slices.Concat([]string{"backup", "follow", "--every", "1s"}, args)...)
	writer.Stderr = a.c.t.Output()
	must(a.c.t, writer.Start())
	stop = sync.OnceFunc(func() {
		_ = writer.Process.Kill() // it may have ended with the test
		_ = writer.Wait()
	})
	a.c.t.Cleanup(stop)
	return stop
}

// awaitSeries returns the ID of a store's first series, once that has a part.
func (c *cluster) awaitSeries(store string) (id string) {
	c.await("a series", func(context.Context) (bool, error) {
		indexes, err := filepath.Glob(filepath.Join(store, "*/index/*/*.json"))
		if len(indexes) > 0 {
			id = filepath.Base(filepath.Join(indexes[0], "../../.."))
		}
		return id != "", err
	})
	return id
}

func (c *cluster) deleteSeries(store, id string) {
	must(c.t, os.RemoveAll(filepath.Join(store, id)))
	must(c.t, os.Remove(filepath.Join(store, "series-"+id+".backup")))
}

func TestAdviceBackupNotDeleted(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1})
	store := filepath.Join(t.TempDir(), "store")
	a := &advice{c: c}
	stop := a.follow(store, "--keep", "1h")
	plain := c.awaitSeries(store)
	stop()
	key, err := age.GenerateX25519Identity()
	must(t, err)
	keyFile := filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(keyFile, []byte(key.String()), 0o600))
	a.follow(store, "--keep", "1h", "--recipient", key.Recipient().String())

	a.await("the new series", func(r health.Report, _ int) bool { return strings.Contains(fmt.Sprint(r.Problems), plain) })
	a.advice(health.CodeBackupNotDeleted)
	a.says(plain, "other keys", "delete its folder and its file")
	a.exonode(append(a.command("exonode backup verify", "LOCATION", store), "--identity", keyFile)...)
	c.deleteSeries(store, plain)
	a.resolved()
}

func TestAdviceBackupUnrestorable(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1})
	store := filepath.Join(t.TempDir(), "store")
	a := &advice{c: c}
	stop := a.follow(store)
	id := c.awaitSeries(store)
	stop()
	// A file in place of the folder for uploads keeps the writer from beginning a new series.
	uploads := filepath.Join(store, ".exonode")
	must(t, os.RemoveAll(uploads))
	must(t, os.WriteFile(uploads, nil, 0o600))
	must(t, os.RemoveAll(filepath.Join(store, id, "data")))
	a.follow(store)

	a.advice(health.CodeBackupUnrestorable)
	a.await("the cause", func(r health.Report, exit int) bool {
		return exit == 4 && strings.Contains(fmt.Sprint(r.Problems), uploads)
	})
	a.says(id, "remove the cause")
	must(t, os.Remove(uploads))
	must(t, os.Mkdir(uploads, 0o700))
	a.resolved()
	a.run("exonode backup verify", "LOCATION", store)
}

// TestAdviceBackupOtherLedger gives the writer the address of a staging copy too.
func TestAdviceBackupOtherLedger(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1})
	c.final("n1", c.appendOne("before").Sequence+1)
	both := c.restoreBeside(filepath.Join(c.Dir(), "other.json"))
	store := filepath.Join(t.TempDir(), "store")
	stop := (&advice{c: c, addrs: both}).follow(store)

	a := c.advice(health.CodeBackupOtherLedger)
	a.says(both[1], "take the other cluster out of the writer's --addr")
	stop()
	a.follow(store)
	a.resolved()
	if headers, _ := filepath.Glob(filepath.Join(store, "series-*")); len(headers) != 1 {
		t.Errorf("the writer has left the original: %q", headers)
	}
}

// TestAdviceBackupAtRisk reports a rule as a writer would. TestExpiryRule in test/s3 has a real one.
func TestAdviceBackupAtRisk(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1})
	writer := processes.Client(t, client.Config{Addresses: c.Addrs()})
	report := api.BackupReport{Location: "s3://acme/backups", EverySeconds: 60, Findings: &api.BackupFindings{Risk: "a rule deletes it"}}
	must(t, writer.DescribeBackup(c.ctx, report))
	a := c.advice(health.CodeBackupAtRisk)
	a.says(report.Location, "a rule deletes it", "Limit a lifecycle rule to another prefix")
	report.Findings.Risk = ""
	must(t, writer.DescribeBackup(c.ctx, report))
	a.resolved()
}

func TestAdviceBackupVanished(t *testing.T) {
	t.Parallel()
	c := startCluster(t, lab.Config{Nodes: 1})
	store := filepath.Join(t.TempDir(), "store")
	stop := (&advice{c: c}).follow(store)
	id := c.awaitSeries(store)
	c.await("its report", func(context.Context) (bool, error) {
		return strings.Contains(c.cli(0, "n1", "status"), "reaches back"), nil
	})
	stop()
	c.deleteSeries(store, id)
	(&advice{c: c}).follow(store)

	a := c.advice(health.CodeBackupAtRisk)
	a.says(id, "accept the loss")
	a.exonode(append(a.command("exonode backup deleted", "LOCATION", store), "--yes")...)
	a.resolved()
}
