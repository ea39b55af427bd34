package rafthost

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/test/kit/leaderlog"
)

// TestFailedSnapshots checks that a failed snapshot is logged and counted. The status must
// report the error until a snapshot succeeds.
func TestFailedSnapshots(t *testing.T) {
	leader, dir := leaderlog.New(t), t.TempDir()
	f := openFollower(t, dir, raftstore.WAL, ledgertest.NewMemory())
	var log bytes.Buffer
	f.host.logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelError}))
	f.host.limits = Limits{SnapshotBytes: 1, SnapshotLogs: 1}
	f.host.Metrics = &Metrics{
		Syncs:         prometheus.NewHistogram(prometheus.HistogramOpts{Name: "syncs"}),
		Snapshots:     prometheus.NewHistogram(prometheus.HistogramOpts{Name: "seconds"}),
		SnapshotBytes: prometheus.NewGauge(prometheus.GaugeOpts{Name: "bytes"}),
	}
	f.start()
	if !f.append(2, 0, 0, 4, leader.Entries(1, 4)...) {
		t.Fatal("the entries are refused")
	}
	f.await(4)
	manifests := filepath.Join(dir, "manifests")
	if err := os.Rename(manifests, manifests+".away"); err != nil {
		t.Fatal(err)
	}
	for n := range uint64(2) {
		if err := f.host.compact(); err == nil || f.host.failed.count.Load() != n+1 || f.host.failed.problem() != err.Error() {
			t.Errorf("attempt %d: %v; counted are %d, the status has %q", n, err, f.host.failed.count.Load(), f.host.failed.problem())
		}
	}
	if n := strings.Count(log.String(), "failed to take a snapshot"); n != 1 {
		t.Errorf("logged %d times: %s", n, &log)
	}
	if err := os.Rename(manifests+".away", manifests); err != nil {
		t.Fatal(err)
	}
	if err := f.host.compact(); err != nil || f.host.failed.problem() != "" {
		t.Errorf("with its directory: %v; the status has %q", err, f.host.failed.problem())
	}
	if metas, err := f.stores.Manifests.List(); err != nil || len(metas) != 1 {
		t.Errorf("%d manifests, %v", len(metas), err)
	}
}
