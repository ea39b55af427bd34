//level:full

package events

import (
	"strings"
	"testing"
	"time"

	"github.com/rivo/uniseg"

	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

func TestTableFitsTerminal(t *testing.T) {
	v := entryjson.Entry{
		Sequence: 123456789, Time: "2026-01-02T03:04:05.000000006Z", Workspace: "payments", Kind: "payment.send", Principal: "alice",
		Subject: strings.Repeat("注文", 40), Source: strings.Repeat("s", 500), ID: strings.Repeat("i", 256),
	}
	v.Extra.ClientTime = "2019-05-06T07:08:09.000000000Z"
	for width := 10; width < 400; width++ {
		table := fittedTable(width)
		if row := table.row(&v); uniseg.StringWidth(row) > width || uniseg.StringWidth(table.headings()) > width {
			t.Fatalf("too wide for %d cells: %s", width, row)
		}
	}
	if got := fittedTable(60).row(&v); !strings.Contains(got, "alice") {
		t.Errorf("60 cells don't show who acted: %s", got)
	}
	const want = "123456789 2019-05-06T07:08:09Z* alice       payment.send       注文注文注文注文…\n"
	if got := fittedTable(80).row(&v); got != want {
		t.Errorf("got  %swant %s", got, want)
	}
}

func TestListProgress(t *testing.T) {
	var screen strings.Builder
	p := newEntryPrinter(&cli.App{Printer: cli.Printer{Stderr: &screen}}, nil)
	p.showProgress(1, 4)
	if screen.Len() > 0 {
		t.Errorf("a pipe gets %q", &screen)
	}
	p.progressFrom = time.Unix(1, 0)
	p.showProgress(1, 4)
	p.showProgress(4, 4)
	const line = "searched 25% of 4 entries"
	if want := line + "\r" + strings.Repeat(" ", len(line)) + "\r"; screen.String() != want {
		t.Errorf("a terminal gets %q, want %q", &screen, want)
	}
}
