package node

import (
	"context"
	"sort"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/ledger"
)

// failedStarts is the shortest series of early ends that counts as crashes.
const failedStarts = 3

// crashes counts, by node ID, the runs that began in the last hour, ended without a shutdown, and were followed by
// another run. The chain has both ends of each run, so every node can count, even while the one that crashes is down.
//
// A run begins with boot.network. A start that ends earlier may have crashed, or met a port that was taken. Such starts
// count only in a series of at least failedStarts.
func (s *storage) crashes(ctx context.Context) (map[string]uint64, error) {
	size := s.head().Size
	since := s.clock.Now().Add(-time.Hour).UnixNano()
	from := sort.Search(int(size), func(seq int) bool { return s.localTime(ctx, uint64(seq)) >= since })
	type run struct {
		boot    string
		stopped bool
		starts  int // since this run began
	}
	last := make(map[string]run)
	counts := make(map[string]uint64)
	filter := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: "boot.*"}
	for rec, err := range s.ledger.Reader(ctx, ledger.ReachDisk).Scan(filter, uint64(from), size, false) {
		if err != nil {
			return nil, err
		}
		h, err := chain.DecodeHeader(rec.Header)
		if err != nil {
			return nil, err
		}
		nodeID, rest, _ := strings.Cut(h.ID, "/") // see Journal.ID
		boot, _, _ := strings.Cut(rest, "/")
		previous := last[nodeID]
		switch {
		case h.Kind == catalog.KindBootInit:
			if previous.starts == failedStarts {
				counts[nodeID] += failedStarts
			} else if previous.starts > failedStarts {
				counts[nodeID]++
			}
			previous.starts++
			last[nodeID] = previous
		case h.Kind == catalog.KindBootShutdown:
			last[nodeID] = run{boot: boot, stopped: true}
		case h.Kind == catalog.KindBootNetwork && boot != previous.boot: // a run repeats it when its address changes
			if previous.boot != "" && !previous.stopped {
				counts[nodeID]++
			}
			last[nodeID] = run{boot: boot}
		}
	}
	return counts, nil
}

// localTime returns the time of an entry, or 0 if the disk doesn't have it intact. The status never waits for the archive.
func (s *storage) localTime(ctx context.Context, seq uint64) int64 {
	b, _ := s.ledger.Reader(ctx, ledger.ReachDisk).Header(seq)
	h, _ := chain.DecodeHeader(b)
	return h.Time
}

// crashCounts collects the crashes of each member.
type crashCounts struct{ *network }

var crashCountsDesc = prometheus.NewDesc("exonode_member_crashes",
	"Runs of a member that began in the last hour, ended without a shutdown, and were followed by another.",
	[]string{"member", "member_id"}, nil)

// Describe implements prometheus.Collector.
func (crashCounts) Describe(ch chan<- *prometheus.Desc) { ch <- crashCountsDesc }

// Collect implements prometheus.Collector.
func (c crashCounts) Collect(ch chan<- prometheus.Metric) {
	counts, err := c.store.crashes(context.Background())
	if err != nil {
		return // a zero would end an alert
	}
	for _, s := range c.members.Configuration().Servers {
		id := fsm.NodeID(string(s.ID))
		name := strings.ToValidUTF8(c.nameOf(id), "?")
		ch <- prometheus.MustNewConstMetric(crashCountsDesc, prometheus.GaugeValue, float64(counts[id]), name, id)
	}
}
