package bench

import (
	"fmt"
	"io"
	"time"

	"github.com/exonode/exonode/internal/text/plural"
)

// Text writes the costs as a table, with a column per stage.
func (g *Growth) Text(w io.Writer) error {
	p := newPrinter()
	p.line("%s\n", g.summary("one stream to the leader"))
	row := func(name string, value func(Stage) string) {
		columns := []string{name}
		for _, s := range g.Stages {
			columns = append(columns, value(s))
		}
		p.row(append(columns, "")...)
	}
	seconds := func(m Millis) string { return fmt.Sprintf("%.1f", time.Duration(m).Seconds()) }
	row("events", func(s Stage) string { return plural.Grouped(s.Events) })
	row("events/s", func(s Stage) string { return number(s.PerSecond) })
	row("CPU µs per event, all nodes", func(s Stage) string { return optional("%.1f", s.NodeCPU) })
	row("network bytes per event", func(s Stage) string { return number(s.Network) })
	row("peak memory per node, MB", func(s Stage) string { return megabytes(s.Memory) })
	row("disk per node, MB", func(s Stage) string { return megabytes(s.Disk) })
	row("ledger, bytes per further event", func(s Stage) string { return number(s.Ledger.PerEvent) })
	row("the same with an archive and a window of "+growWindow, func(s Stage) string { return optional("%.0f", s.ArchivedLedger.PerEvent) })
	row("snapshot, ms", func(s Stage) string { return s.Snapshot.text() })
	row("snapshot, bytes", func(s Stage) string { return plural.Grouped(s.SnapshotBytes) })
	row("restart after a kill, s", func(s Stage) string { return seconds(s.AfterKill) })
	row("restart after a stop, s", func(s Stage) string { return seconds(s.AfterStop) })
	row("catch-up of an empty node, s", func(s Stage) string { return seconds(s.CatchUp.Took) })
	row("catch-up, entries/s", func(s Stage) string { return number(s.CatchUp.PerSecond) })
	row("catch-up, peak memory, MB", func(s Stage) string { return megabytes(s.CatchUp.Memory) })
	if s := g.Singly; s != nil {
		p.line("\nWith %s, one by one: the ledger takes %.0f bytes per event, or %.0f with an archive, which takes %.0f.",
			plural.Long(s.Events, "event"), s.Ledger, s.ArchivedLedger, s.Archive)
	}
	p.line("\nThe machine's limits for catch-up, with %d bytes per entry:\n", g.EntryBytes)
	p.row("limit", "MB/s", "entries/s", "")
	p.row("loopback", number(g.Loopback/1e6), number(g.Loopback/float64(g.EntryBytes)), "")
	p.row("disk", number(g.Disk/1e6), number(g.Disk/float64(g.EntryBytes)), "")
	p.line("\nEmpty: %s MB of memory and %s MB of disk per node, and %s kB of traffic per second.",
		megabytes(g.Empty.Memory), megabytes(g.Empty.Disk), number(g.IdleNetwork/1e3))
	p.check("", g.Check)
	return p.finish(w, g.Warnings)
}
