package publicmetrics

import (
	"fmt"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// check compares all series with lines that have a name, the labels' values and the value.
func check(t *testing.T, g prometheus.Gatherer, want ...string) {
	t.Helper()
	families, err := g.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, family := range families {
		for _, m := range family.GetMetric() {
			line := family.GetName()
			for _, label := range m.GetLabel() {
				line += " " + label.GetValue()
			}
			got = append(got, fmt.Sprint(line, " ", m.GetCounter().GetValue()+m.GetGauge().GetValue()))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNamesAreMerged(t *testing.T) {
	lag := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "lag"}, []string{"destination"})
	sent := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "sent"}, []string{"code", "new_label"})
	took := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "took"}, []string{"destination"})
	used := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "used"}, []string{"part"})
	full := prometheus.NewRegistry()
	full.MustRegister(lag, sent, took, used)
	lag.WithLabelValues("acme").Set(1)
	lag.WithLabelValues("globex").Set(400)
	lag.WithLabelValues("initech").Set(2)
	sent.WithLabelValues("200", "acme").Add(3)
	sent.WithLabelValues("200", "globex").Add(4)
	sent.WithLabelValues("500", "globex").Add(1)
	took.WithLabelValues("acme").Observe(1)
	used.WithLabelValues("raft").Set(9)

	check(t, New(full), "lag (any) 400", "sent 200 (any) 7", "sent 500 (any) 1", "used raft 9")
	check(t, full, "lag acme 1", "lag globex 400", "lag initech 2", "sent 200 acme 3", "sent 200 globex 4", "sent 500 globex 1", "took acme 0", "used raft 9")
}

func TestSumSurvivesRemovedCounter(t *testing.T) {
	skipped := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "skipped"}, []string{"destination"})
	full := prometheus.NewRegistry()
	full.MustRegister(skipped)
	public := New(full)
	skipped.WithLabelValues("acme").Add(3)
	skipped.WithLabelValues("globex").Add(4)
	check(t, public, "skipped (any) 7")
	skipped.DeleteLabelValues("globex")
	check(t, public, "skipped (any) 7")
	skipped.WithLabelValues("acme").Inc()
	check(t, public, "skipped (any) 8")
}
