package node

import (
	"context"
	"crypto/tls"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/exonode/exonode/node/cluster/rafthost"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/reads"
)

// vitals collects the node's build, and the state of its ledger, leader, disk and certificate at each scrape.
// It omits values that it can't read, since a zero would raise a false alert.
type vitals struct {
	*process
	host  *rafthost.Host
	store *storage
	// began is the time of entry 0 in Unix nanoseconds, or 0 until it has been read.
	began atomic.Int64
}

// Describe implements prometheus.Collector. It describes nothing, so that registration reads nothing.
func (*vitals) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (v *vitals) Collect(ch chan<- prometheus.Metric) {
	gauge := func(name, help string, labels prometheus.Labels, value float64) {
		ch <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels), prometheus.GaugeValue, value)
	}
	gauge("exonode_build_info", "Always 1. The labels identify the program.",
		prometheus.Labels{"version": v.cfg.Version, "build": v.cfg.Build, "go_version": runtime.Version()}, 1)
	gauge("exonode_raft_heartbeat_age_seconds", "Time since this node last heard from a leader, or since it started; 0 on the leader.",
		nil, v.heartbeatAge().Seconds())
	if began := v.ledgerBegan(); began != 0 {
		gauge("exonode_chain_start_time_seconds", "Time of entry 0, in Unix seconds. It changes only if another ledger replaces this one.", nil, float64(began)/1e9)
	}
	if free, size, err := ledger.DiskSpace(v.cfg.DataDir); err == nil {
		gauge("exonode_disk_free_bytes", "Space available on the file system of the data directory.", nil, float64(free))
		gauge("exonode_disk_size_bytes", "Size of the file system of the data directory.", nil, float64(size))
	}
	if c := certificate(v.cfg.API.TLS); c != nil && c.Leaf != nil {
		gauge("exonode_certificate_expiry_time_seconds", "Time at which the API's certificate expires, in Unix seconds.", nil, float64(c.Leaf.NotAfter.Unix()))
	}
}

// ledgerBegan returns the time of entry 0, or 0 if the node can't read it yet.
func (v *vitals) ledgerBegan() int64 {
	if v.began.Load() == 0 {
		ctx, cancel := context.WithTimeout(context.Background(), reads.Optional)
		defer cancel()
		if h, err := v.store.header(ctx, 0); err == nil {
			v.began.Store(h.Time)
		}
	}
	return v.began.Load()
}

func (v *vitals) heartbeatAge() time.Duration {
	r := v.host.Current()
	switch {
	case r != nil && r.State() == raft.Leader:
		return 0
	case r == nil || r.LastContact().IsZero():
		return time.Since(v.started)
	}
	return time.Since(r.LastContact())
}

// certificate returns the certificate that the API serves now, or nil.
func certificate(cfg *tls.Config) *tls.Certificate {
	switch {
	case cfg == nil:
	case cfg.GetCertificate != nil:
		if c, err := cfg.GetCertificate(new(tls.ClientHelloInfo)); err == nil {
			return c
		}
	case len(cfg.Certificates) > 0:
		return &cfg.Certificates[0]
	}
	return nil
}
