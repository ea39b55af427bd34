package forward

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/exonode/exonode/internal/nodeapi"
)

// Status is the state of a destination on this node.
type Status = nodeapi.Destination

// Status returns the state of all destinations.
func (f *Forwarder) Status() (all []Status) {
	for _, s := range f.allStreams() {
		d, _ := s.destination()
		if d == nil {
			continue
		}
		var st Status
		s.update(func(current *Status) { st = *current })
		st.Name = s.name
		if _, size := f.chain.Extent(); st.Sending && st.Next < size {
			st.Behind = size - st.Next
			if h, err := f.chain.Header(st.Next); err == nil { // follow reports the error
				st.Lag = max(f.chain.Now().Sub(time.Unix(0, h.Time))-d.maxAge, 0)
			}
		}
		all = append(all, st)
	}
	return all
}

// Describe implements prometheus.Collector. It describes nothing, so that registration reads nothing.
func (*Forwarder) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector. Only the leader reports lag.
func (f *Forwarder) Collect(ch chan<- prometheus.Metric) {
	for _, s := range f.Status() {
		report := func(name, help string, t prometheus.ValueType, value float64) {
			ch <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, prometheus.Labels{"destination": s.Name}), t, value)
		}
		report("exonode_forward_entries_total", "Entries that this node forwarded as leader.", prometheus.CounterValue, float64(s.Sent))
		report("exonode_forward_shortened_total", "Forwarded entries that exceeded max-size, and lack their payload or more. Raise the receiver's limit, then max-size.", prometheus.CounterValue, float64(s.Shortened))
		report("exonode_forward_failures_total", "Attempts to forward entries that failed.", prometheus.CounterValue, float64(s.Failures))
		if s.Sending {
			report("exonode_forward_lag_entries", "Entries after the destination's position, whether or not they match its filter.", prometheus.GaugeValue, float64(s.Behind))
			report("exonode_forward_lag_seconds", "Age of the oldest entry after the destination's position, less a bucket's max-age; 0 if there is none.", prometheus.GaugeValue, s.Lag.Seconds())
		}
	}
}
