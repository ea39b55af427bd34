package rafthost

import (
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/exonode/exonode/node/cluster/handover"
)

// Metrics receives a Host's measurements. Durations are in seconds.
type Metrics struct {
	Syncs, Snapshots prometheus.Observer
	SnapshotBytes    prometheus.Gauge
}

// snapshot records the duration and size of a snapshot.
func (m *Metrics) snapshot(took time.Duration, bytes int64) {
	m.Snapshots.Observe(took.Seconds())
	m.SnapshotBytes.Set(float64(bytes))
}

// timedLog measures appends to raft's log, each of which ends with a sync.
type timedLog struct {
	raft.LogStore
	seconds prometheus.Observer
	recent  *handover.Meter
}

// StoreLogs implements raft.LogStore. Raft only calls StoreLog to bootstrap.
func (l timedLog) StoreLogs(logs []*raft.Log) error {
	began := time.Now()
	err := l.LogStore.StoreLogs(logs)
	ended := time.Now()
	l.seconds.Observe(ended.Sub(began).Seconds())
	l.recent.Observe(ended, ended.Sub(began))
	return err
}
