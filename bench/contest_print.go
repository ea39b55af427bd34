package bench

import (
	"fmt"
	"io"
	"strings"

	"github.com/exonode/exonode/internal/plural"
)

func (c *Contest) summary() string {
	return c.Setting.summary(fmt.Sprintf("medians of %s of %g s", plural.Of(c.Rounds, "alternating round"), c.Config.Duration))
}

// Text writes the contest as a table, with a row per cell and system.
func (c *Contest) Text(w io.Writer) error {
	p := newPrinter()
	p.line("%s\n", c.summary())
	for _, s := range c.Systems {
		p.line("%s: %s", s.Name, s.Version)
	}
	p.line("\nA ratio is the figure of the first row, divided by that of the row above the ratio:\n")
	p.row("client", "to", "gate", "writers", "", "events/s", "rounds", "p50 ms", "CPU µs: nodes", "clients", "")
	for _, h := range c.Heats {
		cell := h.columns()
		for _, r := range h.Results {
			if r == nil {
				continue
			}
			p.row(append(cell, r.System, number(r.PerSecond), number(r.Slowest)+" to "+number(r.Fastest), r.P50.text(),
				optional("%.1f", r.NodeCPU), optional("%.1f", r.ClientCPU), "")...)
			cell = make([]string, len(cell))
			if q := r.Ratio; q != nil {
				p.row(append(cell, "ratio", optional("%.2fx", q.PerSecond), "", optional("%.2fx", q.P50), optional("%.2fx", q.NodeCPU), "", "")...)
			}
		}
	}
	for _, s := range c.Systems {
		p.check(" "+s.Name, s.Check)
	}
	return p.finish(w, c.Warnings)
}

// Markdown writes the contest for the manual, with a column per system. It names cells by their
// writers alone.
func (c *Contest) Markdown(w io.Writer) error {
	p := newPrinter()
	p.line("%s.", c.summary())
	table := func(title string, value func(*Result) string) {
		head := []string{"writers"}
		for _, s := range c.Systems {
			head = append(head, s.Name)
		}
		p.line("\n%s:\n\n| %s |\n|%s", title, strings.Join(head, " | "), strings.Repeat(" --- |", len(head)))
		for _, h := range c.Heats {
			row := []string{plural.Grouped(h.Writers)}
			if h.Client == GoStream {
				row[0] = plural.Of(h.Writers, "stream")
			}
			for _, r := range h.Results {
				if r == nil {
					row = append(row, "-")
				} else {
					row = append(row, value(r))
				}
			}
			p.line("| %s |", strings.Join(row, " | "))
		}
	}
	table("Events per second, and median latency", func(r *Result) string { return fmt.Sprintf("%s (%s ms)", number(r.PerSecond), r.P50.text()) })
	table("Processor time per event in µs, over all nodes", func(r *Result) string { return optional("%.0f", r.NodeCPU) })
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

// optional formats a figure that is 0 if it wasn't measured.
func optional(format string, v float64) string {
	if v == 0 {
		return "-"
	}
	return fmt.Sprintf(format, v)
}
