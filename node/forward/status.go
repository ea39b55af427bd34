package forward

import (
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/exonode/exonode/node/nodeapi"
)

// Status returns the state of all destinations.
func (f *Forwarder) Status() (all []nodeapi.Destination) {
	streams := f.allStreams()
	all = slices.Grow(all, len(streams)) // its elements must not move
	var reads sync.WaitGroup
	defer reads.Wait()
	for _, s := range streams {
		d, _ := s.destination()
		if d == nil {
			continue
		}
		s.update(func(current *nodeapi.Destination) { all = append(all, *current) })
		st := &all[len(all)-1]
		st.Name = s.name
		undecided := f.Get()[s.name].Undecided.under(d)
		st.Marked = undecided.Marked
		st.Withheld = undecided.Withheld
		st.LastWithheld = undecided.LastWithheld
		if _, size := f.chain.Extent(); st.Sending && st.Next < size {
			st.Behind = size - st.Next
			reads.Go(func() { st.Lag = max(f.age(s, st.Next)-d.maxAge, 0) })
		}
	}
	return all
}

// age returns the age of a stream's oldest unsent entry, or 0 if that can't be read. follow reports the error.
func (f *Forwarder) age(s *stream, seq uint64) time.Duration {
	h := s.oldest.Load()
	if h == nil || h.Sequence != seq {
		read, err := f.chain.Header(seq)
		if err != nil {
			return 0
		}
		h = &read
		s.oldest.Store(h)
	}
	return f.chain.Now().Sub(time.Unix(0, h.Time))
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
		report("exonode_forward_skipped_total", "Entries that the receiver refused for their content or size. The log lists them.", prometheus.CounterValue, float64(s.Refused))
		report("exonode_forward_undecided_marked_total", "Entries that the filter can't decide, and that were sent with a mark. Every node reports the cluster's count.", prometheus.CounterValue, float64(s.Marked))
		report("exonode_forward_undecided_withheld_total", "Entries that the filter can't decide, and that weren't sent. Every node reports the cluster's count.", prometheus.CounterValue, float64(s.Withheld))
		report("exonode_forward_failures_total", "Attempts to forward entries that failed.", prometheus.CounterValue, float64(s.Failures))
		if s.Sending {
			report("exonode_forward_lag_entries", "Entries after the destination's position, whether or not they match its filter.", prometheus.GaugeValue, float64(s.Behind))
			report("exonode_forward_lag_seconds", "Age of the oldest entry after the destination's position, less a bucket's max-age; 0 if there is none.", prometheus.GaugeValue, s.Lag.Seconds())
		}
	}
}
