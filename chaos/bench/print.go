package bench

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"math"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/exonode/exonode/internal/text/plural"
)

// Text writes the report as tables.
func (r *Report) Text(w io.Writer) error {
	p := newPrinter()
	p.line("%s", r.summary(fmt.Sprintf("%g s per cell", r.Config.Duration)))
	if len(r.Limits) > 0 {
		p.line("\nThe machine's limits, measured in this run:\n")
		p.row("limit", "per second", "MB/s", "p50 ms", "p99 ms", "")
		for _, l := range r.Limits {
			p.row(strings.TrimPrefix(l.Name, "limit="), number(l.PerSecond), fmt.Sprintf("%.1f", l.PerSecond*float64(l.Bytes)/1e6), l.P50.text(), l.P99.text(), "")
		}
	}
	if len(r.Rows) > 0 {
		p.line("\nThe cluster. An event counts once a quorum has synced it:\n")
		p.row("client", "to", "gate", "writers", "events/s", "p50 ms", "p99 ms", "max ms", "CPU µs: leader", "others", "clients", "")
		for _, c := range r.Rows {
			p.row(c.cells()...)
		}
		for _, c := range r.Rows {
			if c.CPU != nil && c.CPU.Checkpoints > 0 {
				p.line("\nCheckpoints and cosigning used %.1f%% of the nodes' CPU time: %s", c.CPU.Checkpoints, c.Name)
			}
		}
	}
	for i := range r.Comparisons {
		p.line("\n%s", r.Comparisons[i].text())
	}
	if len(r.Processes) > 0 {
		p.line("\nProcesses, from their start to the last cell:\n")
		p.row("process", "", "CPU s", "memory MB", "peak MB", "written MB", "")
		for _, u := range r.Processes {
			role := ""
			if u.Leader {
				role = "leader"
			}
			p.row(u.Name, role, fmt.Sprintf("%.1f", u.CPUSeconds), megabytes(u.Resident), megabytes(u.Peak), megabytes(u.Written), "")
		}
	}
	p.check("", r.Check)
	return p.finish(w, r.Warnings)
}

// summary returns the setting as one line, with a phrase about the method.
func (s *Setting) summary(method string) string {
	m := &s.Machine
	return fmt.Sprintf("%d nodes, payloads of %d bytes, %s; %d CPUs, %s, %s, file system %s; load before %s, after %s",
		s.Config.Nodes, s.Config.Payload, method, m.CPUs, m.OS, m.Go, orDash(m.FileSystem), orDash(m.LoadBefore), orDash(m.LoadAfter))
}

// printer writes lines and rows to memory, which never fails.
type printer struct {
	*tabwriter.Writer
	text *bytes.Buffer
}

func newPrinter() printer {
	text := new(bytes.Buffer)
	return printer{tabwriter.NewWriter(text, 0, 0, 2, ' ', tabwriter.AlignRight), text}
}

// check describes a check, unless it is nil. of names its cluster if there are several.
func (p printer) check(of string, c *Check) {
	if c == nil {
		return
	}
	p.line("\nChecked%s: %d events acknowledged, %d in the chain; %d read back by id; %d nodes with the same head of %d entries.",
		of, c.Acknowledged, c.InChain, c.ReadBack, c.Heads, c.Size)
	if c.Verified != "" {
		p.line("Verified: %s", c.Verified)
	}
}

// finish adds the warnings, and writes everything to w.
func (p printer) finish(w io.Writer, warnings []string) error {
	for _, text := range warnings {
		p.line("Warning: %s", text)
	}
	_ = p.Flush()
	_, err := p.text.WriteTo(w)
	return err
}

func (p printer) line(format string, args ...any) {
	_ = p.Flush() // a line ends the table above it
	fmt.Fprintf(p, format+"\n", args...)
}

func (p printer) row(columns ...string) { fmt.Fprintln(p, strings.Join(columns, "\t")) }

func (c Cell) columns() []string {
	return []string{string(c.Client), string(c.Target), c.gate(), fmt.Sprint(c.Writers)}
}

func (row Row) cells() []string {
	out := append(row.columns(), number(row.PerSecond), row.P50.text(), row.P99.text(), row.Max.text())
	if row.CPU == nil {
		return append(out, "-", "-", "-", "")
	}
	return append(out, fmt.Sprintf("%.1f", row.CPU.Leader), fmt.Sprintf("%.1f", row.CPU.Followers), fmt.Sprintf("%.1f", row.CPU.Clients), "")
}

// Line returns a short form of the row, for progress reports.
func (row Row) Line() string {
	return fmt.Sprintf("%-50s %9s events/s  p50 %s ms  p99 %s ms", row.Name, number(row.PerSecond), row.P50.text(), row.P99.text())
}

func (m Millis) text() string { return fmt.Sprintf("%.2f", float64(m)/float64(time.Millisecond)) }

func megabytes(n uint64) string { return fmt.Sprintf("%.0f", float64(n)/1e6) }

// number formats a rate with commas.
func number(v float64) string { return plural.Grouped(int(math.RoundToEven(v))) }

func orDash(s string) string { return cmp.Or(s, "-") }

// Benchstat writes the report in the format of Go's benchmarks, with one line per cell and limit.
// benchstat can compare such reports.
func (r *Report) Benchstat(w io.Writer) error {
	goos, goarch, _ := strings.Cut(r.Machine.OS, "/")
	text := fmt.Appendf(nil, "goos: %s\ngoarch: %s\npkg: github.com/exonode/exonode/chaos/bench\n", goos, goarch)
	line := func(name string, n int64, perSecond float64, p50, p99 Millis, more string) {
		text = fmt.Appendf(text, "BenchmarkExonode/%s-%d\t%d\t%.0f ns/op\t%.0f events/s\t%d p50-ns\t%d p99-ns%s\n",
			name, r.Machine.CPUs, n, 1e9/perSecond, perSecond, p50, p99, more)
	}
	for _, l := range r.Limits {
		line(l.Name, int64(l.PerSecond), l.PerSecond, l.P50, l.P99, "")
	}
	for _, c := range r.Rows {
		more := ""
		if c.CPU != nil {
			more = fmt.Sprintf("\t%.0f cpu-ns/event", 1e3*c.CPU.total())
		}
		line(c.Name, c.Events, c.PerSecond, c.P50, c.P99, more)
	}
	_, err := w.Write(text)
	return err
}
