package report

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/text/plural"
)

// lane is a row of the timeline. The browser stretches it: its width is the run's length in seconds,
// and its height is 1.
type lane struct {
	Name, Note string
	Tall       bool // shows quantities
	Marks      []mark
}

// mark is a rectangle in a lane.
type mark struct {
	Class      string
	X, Y, W, H string
	Tip        string // shown on hover
}

func (l *lane) add(class string, in Interval, height float64, tip string) {
	num := func(f float64) string { return strconv.FormatFloat(f, 'f', 3, 64) }
	l.Marks = append(l.Marks, mark{class, num(in.From.Duration().Seconds()), num(1 - height), num(in.Duration().Seconds()), num(height), tip})
}

// timeline returns everything that has a time, with one lane for each kind of fault, node and
// quantity.
func timeline(s *Summary) []lane {
	var lanes []lane
	for _, kind := range faultKinds(s.Faults) {
		l := lane{Name: kind}
		for i := range s.Faults {
			if f := &s.Faults[i]; f.Kind == kind {
				shown := f.Interval // some faults take no time
				shown.Until = max(shown.Until, shown.From+s.Run.Length/500)
				l.add("fault", shown, 1, f.Text+", "+times(f.Interval))
			}
		}
		lanes = append(lanes, l)
	}
	for _, name := range s.Run.Nodes {
		l := lane{Name: name}
		for i := range s.States {
			st := &s.States[i]
			if st.Node != name || st.State == Follows {
				continue
			}
			tip := map[string]string{Leads: fmt.Sprintf("leads in term %d", st.Term), Silent: "does not answer", Down: "is down or paused"}[st.State]
			l.add(st.State, st.Interval, 1, name+" "+tip+", "+times(st.Interval))
		}
		lanes = append(lanes, l)
	}
	links := lane{Name: "links cut or bad", Tall: true}
	for i := range s.Cuts {
		c := &s.Cuts[i]
		all := max(1, len(s.Run.Nodes)*(len(s.Run.Nodes)-1), c.Links+c.BadLinks)
		links.add("cut", c.Interval, float64(c.Links+c.BadLinks)/float64(all), sayLinks(s.Run.Nodes, c)+", "+times(c.Interval))
	}
	lanes = append(lanes, s.rates("acknowledged events", "acknowledged", s.Series.Acknowledged))
	unacknowledged := slices.Clone(s.Series.Unknown)
	for i, n := range s.Series.Failed {
		unacknowledged[i] += n
	}
	lanes = append(lanes, s.rates("unacknowledged events", "unacknowledged", unacknowledged), s.latencies(), links)
	return slices.DeleteFunc(lanes, func(l lane) bool { return l.Tall && len(l.Marks) == 0 })
}

// bucket returns the interval of bucket i of the series.
func (s *Summary) bucket(i int) Interval {
	from := Seconds(i) * s.Series.Bucket
	return Interval{from, max(from, min(from+s.Series.Bucket, s.Run.Length))}
}

// rates shows counts per bucket as rates.
func (s *Summary) rates(name, class string, counts []int) lane {
	l := lane{Name: name, Tall: true}
	perSecond := func(n int) string { return rate(float64(n)/s.Series.Bucket.Duration().Seconds()) + " per second" }
	most := slices.Max(append(counts, 0))
	for i, n := range counts {
		if n > 0 {
			l.add(class, s.bucket(i), float64(n)/float64(most), clock(s.bucket(i).From.Duration(), true)+": "+perSecond(n))
		}
	}
	l.Note = "up to " + perSecond(most)
	return l
}

// latencies shows the 99th percentile of acknowledged events on a logarithmic scale.
func (s *Summary) latencies() lane {
	const low = 100 * time.Microsecond // an empty lane
	l := lane{Name: "latency, 99th percentile", Tall: true}
	most := max(slices.Max(append(s.Series.P99, 0)).Duration(), 10*low)
	for i, p := range s.Series.P99 {
		if p >= 0 {
			height := math.Log(float64(max(p.Duration(), low))/float64(low)) / math.Log(float64(most)/float64(low))
			l.add("latency", s.bucket(i), height, clock(s.bucket(i).From.Duration(), true)+": "+span(p.Duration()))
		}
	}
	l.Note = "logarithmic, up to " + span(most)
	return l
}

// times formats the start and duration of an interval.
func times(in Interval) string {
	return fmt.Sprintf("%s, for %s", clock(in.From.Duration(), true), span(in.Duration()))
}

// rate formats a rate without its unit.
func rate(f float64) string {
	if f >= 100 || f == math.Trunc(f) {
		return plural.Grouped(int(math.Round(f)))
	}
	return trimZero(fmt.Sprintf("%.1f", f))
}

// sayLinks describes which links are cut or bad. Cut links are described as groups of nodes, if the
// nodes of each group reach each other and no others.
func sayLinks(nodes []string, c *Cut) string {
	var groups, cut, bad []string
	members := 0
	for _, a := range nodes {
		var reached []string
		for _, b := range nodes {
			if slices.Contains(c.Cut[a], b) {
				cut = append(cut, a+"→"+b)
			} else {
				reached = append(reached, b)
			}
			if slices.Contains(c.Bad[a], b) {
				bad = append(bad, a+"→"+b)
			}
		}
		if g := strings.Join(reached, " "); !slices.Contains(groups, g) {
			groups = append(groups, g)
			members += len(reached)
		}
	}
	var parts []string
	if members == len(nodes) && len(cut) > 0 {
		parts = append(parts, strings.Join(groups, " | "))
	} else if len(cut) > 0 {
		parts = append(parts, "cut: "+shorten(strings.Join(cut, ", "), maxEvidence))
	}
	if len(bad) > 0 {
		parts = append(parts, "bad: "+shorten(strings.Join(bad, ", "), maxEvidence))
	}
	return strings.Join(parts, "; ")
}
