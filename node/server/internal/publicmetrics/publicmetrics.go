// Package publicmetrics removes the names that users have chosen from a node's metrics, since those can be customers' names.
// It merges the series that differ only in such a name, so alerts still fire. Package server calls it for scrapers without rights.
package publicmetrics

import (
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// hidden replaces the value of each label that isn't public.
const hidden = "(any)"

// publicLabels have values that the program defines, or that name a node.
var publicLabels = []string{
	"build", "code", "go_version", "kind", "level", "member", "member_id", "outcome", "part", "reason", "result", "route", "tier", "version", "what",
}

// Gatherer gathers the public form of some metrics. It is safe for concurrent use.
type Gatherer struct {
	full prometheus.Gatherer

	mu sync.Mutex // guards counts
	// counts has the highest value of each counter, by its public series and then by its own. A counter stays after
	// it has vanished. Otherwise its sum would fall, which Prometheus takes for a restart followed by an increase.
	counts map[string]map[string]float64
}

// New returns the public form of some metrics.
func New(full prometheus.Gatherer) *Gatherer {
	return &Gatherer{full: full, counts: make(map[string]map[string]float64)}
}

// Gather implements prometheus.Gatherer.
func (g *Gatherer) Gather() ([]*dto.MetricFamily, error) {
	families, err := g.full.Gather()
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, family := range families {
		family.Metric = g.merge(family)
	}
	return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool { return len(f.GetMetric()) == 0 }), err
}

// merge returns the public series of a family. It adds up counters, and takes the highest gauge, which is the worst. It
// leaves out other types if they have a name. It changes no series, since collectors may keep theirs.
func (g *Gatherer) merge(family *dto.MetricFamily) (public []*dto.Metric) {
	merged := make(map[string]*dto.Metric)
	for _, m := range family.GetMetric() {
		if !slices.ContainsFunc(m.GetLabel(), isName) {
			public = append(public, m)
			continue
		}
		if m.GetCounter() == nil && m.GetGauge() == nil {
			continue
		}
		labels := withoutNames(m.GetLabel())
		series := seriesKey(family, labels)
		into, known := merged[series]
		if !known {
			into = &dto.Metric{Label: labels, Gauge: m.GetGauge()}
			merged[series] = into
			public = append(public, into)
		}
		if m.GetCounter() != nil {
			sum := g.count(series, seriesKey(family, m.GetLabel()), m.GetCounter().GetValue())
			into.Counter = &dto.Counter{Value: &sum}
		} else if m.GetGauge().GetValue() > into.GetGauge().GetValue() {
			into.Gauge = m.GetGauge()
		}
	}
	return public
}

// count notes the value of a counter, and returns that of its public series.
func (g *Gatherer) count(series, counter string, value float64) (sum float64) {
	if g.counts[series] == nil {
		g.counts[series] = make(map[string]float64)
	}
	counters := g.counts[series]
	counters[counter] = max(counters[counter], value) // a concurrent scrape may have noted a newer one
	for _, v := range counters {
		sum += v
	}
	return sum
}

func isName(label *dto.LabelPair) bool { return !slices.Contains(publicLabels, label.GetName()) }

func withoutNames(labels []*dto.LabelPair) []*dto.LabelPair {
	labels = slices.Clone(labels)
	for i, label := range labels {
		if isName(label) {
			labels[i] = &dto.LabelPair{Name: label.Name, Value: new(hidden)}
		}
	}
	return labels
}

func seriesKey(family *dto.MetricFamily, labels []*dto.LabelPair) string {
	key := family.GetName()
	for _, label := range labels {
		key += "\xff" + label.GetValue() // no label has this byte
	}
	return key
}
