package report

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/history"
)

const (
	// maxBuckets is the maximum length of a series.
	maxBuckets = 600
	// maxLatency is the longest latency that percentiles distinguish.
	maxLatency = time.Hour
)

// widths are the possible widths of a bucket.
var widths = []time.Duration{
	time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 30 * time.Second,
	time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 30 * time.Minute, time.Hour,
}

// Summarise computes the contents of a report. It doesn't change r, but shares its slices.
func Summarise(r *history.Result) Summary {
	h := r.History
	if h == nil {
		h = &history.History{}
	}
	s := Summary{
		Format:       Format,
		Held:         r.Held(),
		Inconclusive: r.Inconclusive(),
		Run:          Run{Title: r.Title, Command: r.Command, Seed: r.Seed, Version: r.Version, Began: r.Began, Length: Seconds(max(0, h.Length)), Nodes: nodeNames(r.Nodes, h.Samples), Joined: r.Joined},
		Verdicts:     nonNil(r.Verdicts),
		Missed:       []Missed{},
		Pictures:     nonNil(slices.Sorted(maps.Keys(r.Pictures))),
		States:       states(h.Samples, h.Length),
		Cuts:         cuts(h.Samples, h.Length),
		Replicas:     replicas(r.Final, h.Samples),
	}
	s.Series = series(h)
	s.Operations = operations(h.Ops)
	s.Codes = codes(h.Ops)
	writes := h.Writes()
	s.Longest = longest(writes, 0, max(0, h.Length))
	s.Faults = faults(h, writes, s.Series)

	for i := range h.Ops {
		if op := &h.Ops[i]; op.Kind == history.Append && op.Outcome == history.OK && op.Duplicate {
			s.Counts.Duplicates++
		}
	}
	for _, o := range s.Operations {
		switch o.Kind {
		case history.Append:
			s.Counts.Acknowledged += o.OK
			s.Counts.Unknown += o.Unknown
			s.Counts.Failed += o.Failed
		case history.Head, history.Lookup, history.Get, history.Checkpoint:
			s.Counts.Reads += o.OK
		}
	}
	s.Counts.Watches = len(h.Watches)
	s.Counts.Deliveries = len(h.Deliveries)
	for _, f := range s.Faults {
		switch {
		case f.Effect == nil || f.Effect.State == history.Effective:
			s.Counts.Faults++
		case f.Effect.State == history.NoEffect:
			s.Counts.NoEffect++
		default:
			s.Counts.Contradicted++
		}
	}
	for _, m := range h.Missed {
		s.Missed = append(s.Missed, Missed{Seconds(m.At), m.Text, m.Why, m.Reason})
		if m.Reason == history.NeverReached {
			s.Counts.NeverReached++
		} else {
			s.Counts.NotDone++
		}
	}
	s.Counts.Elections, s.Counts.Terms = terms(h.Samples)
	if r.Final != nil {
		s.Counts.Chain = r.Final.Size
	}
	return s
}

// nodeNames returns the nodes of the run, followed by those that only appear in samples.
func nodeNames(nodes []string, samples []history.Sample) []string {
	names := slices.Clone(nonNil(nodes))

	for i := range samples {
		for _, n := range samples[i].Nodes {
			if !slices.Contains(names, n.Name) {
				names = append(names, n.Name)
			}
		}
	}
	return names
}

// nonNil makes JSON contain [] instead of null.
func nonNil[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}

// histogram is a histogram of latencies. The zero value is empty.
type histogram struct {
	h   *hdrhistogram.Histogram
	max time.Duration
}

func (h *histogram) add(d time.Duration) {
	if h.h == nil {
		h.h = hdrhistogram.New(1, maxLatency.Microseconds(), 2)
	}
	d = max(0, d)
	h.max = max(h.max, d)
	// It only rejects values outside its range.
	_ = h.h.RecordValue(min(d, maxLatency).Microseconds())
}

func (h *histogram) latency() Latency {
	if h.h == nil {
		return Latency{None, None, None}
	}
	at := func(q float64) Seconds {
		// The histogram returns the upper end of a step.
		return Seconds(min(h.max, time.Duration(h.h.ValueAtQuantile(q))*time.Microsecond))
	}
	return Latency{P50: at(50), P99: at(99), Max: Seconds(h.max)}
}

// bucketWidth returns a second, or less for a short run, or more if there would be too many
// buckets.
func bucketWidth(length time.Duration) time.Duration {
	if length <= 30*time.Second {
		return 100 * time.Millisecond
	}
	for _, w := range widths {
		if length <= maxBuckets*w {
			return w
		}
	}
	return (length/maxBuckets + time.Hour).Truncate(time.Hour)
}

// series counts the appends by when they ended.
func series(h *history.History) Series {
	length := max(0, h.Length)
	width := bucketWidth(length)
	n := int((length + width - 1) / width)
	s := Series{
		Bucket: Seconds(width), Acknowledged: make([]int, n), Unknown: make([]int, n), Failed: make([]int, n), ByNode: make(map[string][]int),
		P50: make([]Seconds, n), P99: make([]Seconds, n), Max: make([]Seconds, n),
	}
	latencies := make([]histogram, n)
	for k := range h.Ops {
		op := &h.Ops[k]
		if op.Kind != history.Append || n == 0 {
			continue
		}
		i := min(int(max(0, op.Return)/width), n-1)
		switch op.Outcome {
		case history.OK:
			if s.ByNode[op.Node] == nil {
				s.ByNode[op.Node] = make([]int, n)
			}
			s.ByNode[op.Node][i]++
			s.Acknowledged[i]++
			latencies[i].add(op.Return - op.Call)
		case history.Unknown:
			s.Unknown[i]++
		default:
			s.Failed[i]++
		}
	}
	for i := range latencies {
		l := latencies[i].latency()
		s.P50[i] = l.P50
		s.P99[i] = l.P99
		s.Max[i] = l.Max
	}
	return s
}

// operations counts operations by kind and by how they were sent. They are in the order of
// history.Kinds, followed by unknown kinds.
func operations(ops []history.Op) []Operation {
	type subtotal struct {
		Operation
		took histogram
	}
	subtotals := make(map[Operation]*subtotal)
	for i := range ops {
		op := &ops[i]
		kind := Operation{Kind: op.Kind, Stream: op.Stream, Consistency: op.Consistency}
		if subtotals[kind] == nil {
			subtotals[kind] = &subtotal{Operation: kind}
		}
		t := subtotals[kind]
		switch op.Outcome {
		case history.OK:
			t.OK++
			t.took.add(op.Return - op.Call)
		case history.Unknown:
			t.Unknown++
		default:
			t.Failed++
		}
	}
	list := []Operation{}
	for _, t := range subtotals {
		t.Latency = t.took.latency()
		list = append(list, t.Operation)
	}
	rank := func(o Operation) int { return slices.Index(append(history.Kinds(), o.Kind), o.Kind) }
	slices.SortFunc(list, func(a, b Operation) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Consistency, b.Consistency), cmp.Compare(a.What(), b.What()))
	})
	return list
}

// codes counts the error codes of unsuccessful operations.
func codes(ops []history.Op) []Code {
	counts := make(map[string]int)
	for i := range ops {
		if ops[i].Outcome != history.OK {
			counts[ops[i].Code]++
		}
	}
	list := []Code{}
	for code, n := range counts {
		list = append(list, Code{code, n})
	}
	slices.SortFunc(list, func(a, b Code) int { return cmp.Or(b.Count-a.Count, cmp.Compare(a.Code, b.Code)) })
	return list
}

// longest returns the longest time without a write that overlaps the given range.
func longest(w *history.Writes, from, until time.Duration) (l Interval) {
	for from, until := range w.Silences(from, until) {
		if until-from > l.Duration() {
			l = Interval{Seconds(from), Seconds(until)}
		}
	}
	return l
}

// faults returns the faults, with the writes during each.
func faults(h *history.History, w *history.Writes, s Series) []Fault {
	list := []Fault{}
	for _, span := range h.Spans() {
		if span.Mending {
			continue
		}
		f := Fault{Interval: Interval{Seconds(span.At), Seconds(span.Until)}, Kind: span.Kind, Text: span.Text, Nodes: span.Nodes, Effect: span.Effect, Mended: span.Mended}
		f.Acknowledged = w.Count(span.At, span.Until)
		if d := f.Duration(); d > 0 {
			f.PerSecond = float64(f.Acknowledged) / d.Seconds()
		}
		f.Lowest = lowest(f.Interval, s)
		f.Longest = Seconds(longest(w, span.At, span.Until).Duration())
		list = append(list, f)
	}
	return list
}

// lowest returns the lowest rate of a complete bucket in i.
func lowest(i Interval, s Series) *float64 {
	from := int((i.From + s.Bucket - 1) / s.Bucket)
	until := int(i.Until / s.Bucket)
	if from >= until {
		return nil
	}
	rate := float64(slices.Min(s.Acknowledged[from:until])) / s.Bucket.Duration().Seconds()
	return &rate
}

// replicas returns the final state of the nodes, with data from their last samples.
func replicas(f *history.Final, samples []history.Sample) []Replica {
	if f == nil {
		return []Replica{}
	}
	applied := make(map[string]uint64)
	for i := range samples {
		for _, n := range samples[i].Nodes {
			if n.Answered {
				applied[n.Name] = n.Applied
			}
		}
	}
	type state struct{ hash, root, digest chain.Hash }
	of := func(r *history.Replica) state { return state{r.Hash, r.Root, r.Digest} }
	votes := make(map[state]int)
	var most state
	for i := range f.Replicas {
		st := of(&f.Replicas[i])
		votes[st]++
		if votes[st] > votes[most] {
			most = st
		}
	}
	list := make([]Replica, 0, len(f.Replicas))
	for i := range f.Replicas {
		r := &f.Replicas[i]
		list = append(list, Replica{
			Node: r.Node, Size: r.Size, Applied: applied[r.Node], Digest: r.Digest, Root: r.Root,
			Verdicts: r.Verdicts, Equal: of(r) == most, Problems: r.Problems,
		})
	}
	return list
}
