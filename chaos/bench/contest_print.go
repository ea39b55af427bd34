package bench

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/text/plural"
)

func (c *Contest) summary() string {
	method := fmt.Sprintf("medians of %s of %g s", plural.Of(c.Rounds, "alternating round"), c.Config.Duration)
	if c.Events > 0 {
		method += " or " + plural.Long(c.Events, "event")
	}
	return c.Setting.summary(method)
}

// Text writes the contest as a table, with a row per cell and system.
func (c *Contest) Text(w io.Writer) error {
	p := newPrinter()
	p.line("%s\n", c.summary())
	for _, s := range c.Systems {
		p.line("%s: %s", s.Name, s.Version)
	}
	p.line("\nA ratio is the figure of the first row, divided by that of the row above the ratio:\n")
	p.row("client", "to", "gate", "writers", "", "events/s", "rounds", "p50 ms", "CPU µs: nodes", "clients", "sustained/s", "")
	for _, h := range c.Heats {
		cell := h.columns()
		for _, r := range h.Results {
			if r == nil {
				continue
			}
			p.row(append(cell, r.System, number(r.PerSecond), number(r.Slowest)+" to "+number(r.Fastest), r.P50.text(),
				optional("%.1f", r.NodeCPU), optional("%.1f", r.ClientCPU), orDash(r.sustained()), "")...)
			cell = make([]string, len(cell))
			if q := r.Ratio; q != nil {
				p.row(append(cell, "ratio", optional("%.2fx", q.PerSecond), "", optional("%.2fx", q.P50), optional("%.2fx", q.NodeCPU), "", "", "")...)
			}
		}
	}
	for _, s := range c.Systems {
		p.check(" "+s.Name, s.Check)
	}
	return p.finish(w, c.Warnings)
}

// Markdown writes the contest for the manual, with a column per system. Further columns compare the
// first system's rate with those of other builds of Exonode, and with those of the best peers. Each other
// build also gets a table of its own.
func (c *Contest) Markdown(w io.Writer) error {
	p := newPrinter()
	p.line("%s.", c.summary())
	table := func(title string, columns []column) {
		head := []string{"load"}
		for _, col := range columns {
			head = append(head, col.name)
		}
		p.line("\n%s:\n\n| %s |\n|%s", title, strings.Join(head, " | "), strings.Repeat(" --- |", len(head)))
		for _, h := range c.Heats {
			row := []string{h.label()}
			for _, col := range columns {
				row = append(row, orDash(col.text(h)))
			}
			p.line("| %s |", strings.Join(row, " | "))
		}
	}
	table("Events per second, with the median and the 99th percentile of the latency in ms", append(c.figures(func(r *Result) string {
		return fmt.Sprintf("%s (%s/%s)", number(r.PerSecond), r.P50.short(), r.P99.short())
	}), c.ratios(burstRate)...))
	table("Sustained events per second, with the deferred work", append(c.figures((*Result).sustained), c.ratios(sustainedRate)...))
	table("Processor time per event in µs, of all nodes + the clients", c.figures(func(r *Result) string {
		if r.NodeCPU == 0 {
			return ""
		}
		return fmt.Sprintf("%.0f + %.0f", r.NodeCPU, r.ClientCPU)
	}))
	for i, s := range c.Systems {
		if i > 0 && s.Check != nil {
			table(fmt.Sprintf("%s against %s, with 95%% confidence intervals over the pairs of rounds", c.Systems[0].Name, s.Name), against(i))
		}
	}
	spread := 0.0
	for _, h := range c.Heats {
		for _, r := range h.Results {
			if r != nil {
				spread = max(spread, r.Fastest/r.PerSecond-1, 1-r.Slowest/r.PerSecond)
			}
		}
	}
	p.line("\nThe rate of every round is within %.0f%% of its median. Versions:\n", 100*spread)
	for _, s := range c.Systems {
		p.line("- %s: %s", s.Name, s.Version)
	}
	return p.finish(w, c.Warnings)
}

// column is a column of a Markdown table. text returns "" if a row has no figure.
type column struct {
	name string
	text func(Heat) string
}

// figures returns a column per system.
func (c *Contest) figures(text func(*Result) string) (columns []column) {
	for i, s := range c.Systems {
		columns = append(columns, column{s.Name, func(h Heat) string {
			if h.Results[i] == nil {
				return ""
			}
			return text(h.Results[i])
		}})
	}
	return columns
}

func burstRate(r *Result) float64 { return r.PerSecond }

func sustainedRate(r *Result) float64 { return r.Sustained }

// sustained formats the sustained rate. It returns "" if that wasn't measured.
func (r *Result) sustained() string {
	if r.Sustained == 0 {
		return ""
	}
	return number(r.Sustained)
}

// ratios returns the columns that compare the first system's rate with others.
func (c *Contest) ratios(rate func(*Result) float64) (columns []column) {
	add := func(name string, compared func(i int) bool) {
		columns = append(columns, column{"ratio to " + name, func(h Heat) string { return h.ratioToBest(rate, compared) }})
	}
	for i, s := range c.Systems {
		if i > 0 && s.Check != nil {
			add(s.Name, func(other int) bool { return other == i })
		}
	}
	if slices.ContainsFunc(c.Systems, func(s Entrant) bool { return s.RejectsDuplicates }) {
		add("the best peer that rejects duplicates", func(i int) bool { return c.Systems[i].RejectsDuplicates })
	}
	if slices.ContainsFunc(c.Systems, func(s Entrant) bool { return s.DurablePeer }) {
		add("the best durable peer", func(i int) bool { return c.Systems[i].DurablePeer })
	}
	return columns
}

// ratioToBest formats the first system's rate, divided by the highest one among the compared systems. It returns "" if
// either is missing.
func (h Heat) ratioToBest(rate func(*Result) float64, compared func(i int) bool) string {
	best := 0.0
	for i, r := range h.Results {
		if r != nil && compared(i) {
			best = max(best, rate(r))
		}
	}
	if best == 0 || h.Results[0] == nil {
		return ""
	}
	return optional("%.2f", rate(h.Results[0])/best)
}

// against returns the columns that compare the first system with system i, which is another build.
func against(i int) []column {
	of := func(name string, text func(first, other *Result) string) column {
		return column{name, func(h Heat) string {
			if h.Results[i] == nil || h.Results[i].Ratio == nil {
				return ""
			}
			return text(h.Results[0], h.Results[i])
		}}
	}
	return []column{
		of("ratio of the rates", func(_, r *Result) string { return r.Ratio.PairedRate.text() }),
		of("nodes' µs per event", func(a, b *Result) string { return both(a.NodeCPU, b.NodeCPU) }),
		of("its ratio, by round", func(_, r *Result) string { return r.Ratio.PairedNodeCPU.text() }),
		of("peak MB", func(a, b *Result) string { return both(float64(a.PeakMemory)/1e6, float64(b.PeakMemory)/1e6) }),
		of("ledger's bytes per event", func(a, b *Result) string { return both(a.DiskPerEvent, b.DiskPerEvent) }),
	}
}

// both formats two figures with their ratio. It returns "" unless both are positive.
func both(a, b float64) string {
	if a <= 0 || b <= 0 {
		return ""
	}
	return fmt.Sprintf("%s / %s = %.2f", number(a), number(b), a/b)
}

// label describes the load of a cell to a reader.
func (c Cell) label() string {
	text := plural.Long(c.Writers, "writer")
	switch c.Client {
	case GoStream:
		text = plural.Of(c.Writers, "stream")
	case HTTPBatch:
		text = fmt.Sprintf("HTTP batches, %d × %s", c.Writers, plural.Grouped(c.Batch))
	}
	if c.Mixed {
		text += ", mixed"
	}
	if c.RoundTrip > 0 {
		text += fmt.Sprintf(", %s ms RTT", c.RoundTrip.short())
	}
	return text
}

// short formats a duration in milliseconds, with at least two significant digits from 0.1 on.
func (m Millis) short() string {
	switch ms := float64(m) / float64(time.Millisecond); {
	case ms < 0.995:
		return m.text()
	case ms < 9.95:
		return fmt.Sprintf("%.1f", ms)
	default:
		return number(ms)
	}
}

// optional formats a figure that is 0 if it wasn't measured.
func optional(format string, v float64) string {
	if v == 0 {
		return "-"
	}
	return fmt.Sprintf(format, v)
}
