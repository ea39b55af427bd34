package events

import (
	"encoding/csv"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/exonode/exonode/chain/entrycsv"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// progressAfter is how long a listing runs before it shows its progress.
const progressAfter = 500 * time.Millisecond

// entryPrinter prints entries one by one: as rows of a table, of CSV, or as lines of JSON.
type entryPrinter struct {
	a       *cli.App
	table   entryTable
	names   *nodeNames // nil to show IDs
	printed uint64
	// progressFrom is when to start showing progress, or zero for never. progress is the line on the screen.
	progressFrom time.Time
	progress     string
}

func newEntryPrinter(a *cli.App, names *nodeNames) *entryPrinter {
	p := &entryPrinter{a: a, table: fullTable, names: names}
	if width := terminalWidth(a.Stdout); width > 0 {
		p.table = fittedTable(width)
	}
	if cli.IsTerminal(a.Stderr) && os.Getenv("TERM") != "dumb" {
		p.progressFrom = time.Now().Add(progressAfter)
	}
	return p
}

func (p *entryPrinter) print(e *client.Entry) error {
	v, err := cli.EntryView(e)
	if err != nil {
		return err
	}
	p.hideProgress()
	p.printed++
	switch {
	case p.a.Output == "json":
		return p.a.EmitLine(v)
	case p.a.Output == "csv" && p.printed == 1:
		return p.writeCSV(entrycsv.Columns(), entrycsv.Row(&v))
	case p.a.Output == "csv":
		return p.writeCSV(entrycsv.Row(&v))
	}
	if p.names != nil {
		v.Subject = p.names.subject(&v)
	}
	text := p.table.row(&v)
	if p.printed == 1 {
		text = p.table.headings() + text
	}
	_, err = io.WriteString(p.a.Stdout, text)
	return err
}

// finish ends a listing. CSV has its headings even without rows, so that programs can read it.
func (p *entryPrinter) finish() error {
	if p.a.Output == "csv" && p.printed == 0 {
		return p.writeCSV(entrycsv.Columns())
	}
	return nil
}

func (p *entryPrinter) writeCSV(rows ...[]string) error {
	return csv.NewWriter(p.a.Stdout).WriteAll(rows)
}

// showProgress says on a terminal how far a long listing is. The line is short enough for narrow terminals.
func (p *entryPrinter) showProgress(scanned, total uint64) {
	p.hideProgress()
	if scanned < total && !p.progressFrom.IsZero() && !time.Now().Before(p.progressFrom) {
		p.progress = fmt.Sprintf("searched %d%% of %d entries", 100*scanned/total, total)
		fmt.Fprint(p.a.Stderr, p.progress)
	}
}

// aside prints something in place of the progress.
func (p *entryPrinter) aside(print func()) {
	p.hideProgress()
	print()
}

func (p *entryPrinter) hideProgress() {
	if p.progress != "" {
		fmt.Fprint(cli.Unguarded(p.a.Stderr), "\r"+strings.Repeat(" ", len(p.progress))+"\r")
		p.progress = ""
	}
}
