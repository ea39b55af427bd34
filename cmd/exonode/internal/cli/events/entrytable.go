package events

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/rivo/uniseg"
	"golang.org/x/term"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// entryTable has fixed widths, because entries are printed as they arrive. Longer cells are cut.
type entryTable []entryColumn

type entryColumn struct {
	heading string
	// width is the number of terminal cells, or 0 for no limit.
	width int
	cell  func(*entryjson.Entry) string
	// On a terminal, columns of a higher rank are omitted first, and a column may grow to most.
	rank, most int
}

func sequenceCell(v *entryjson.Entry) string  { return fmt.Sprint(v.Sequence) }
func workspaceCell(v *entryjson.Entry) string { return v.Workspace }
func kindCell(v *entryjson.Entry) string      { return v.Kind }
func sourceCell(v *entryjson.Entry) string    { return v.Source }
func idCell(v *entryjson.Entry) string        { return v.ID }
func timeCell(v *entryjson.Entry) string      { return milliseconds(v.Time) }

// principalCell adds the claimed actor without a blank, so that scripts find the other columns in their places.
func principalCell(v *entryjson.Entry) string {
	if v.Actor == "" {
		return cutToWidth(cli.Visible(v.Principal), 16)
	}
	return v.Principal + "(actor=" + v.Actor + ")"
}

// byCell shows a claimed actor with its sender. The quotes tell it from a principal, even if the cell is cut.
func byCell(v *entryjson.Entry) string {
	if v.Actor == "" {
		return v.Principal
	}
	return `"` + v.Actor + `" via ` + v.Principal
}

func decisionOf(v *entryjson.Entry) string {
	if v.Verdict == nil {
		return ""
	}
	return v.Verdict.Decision
}

// subjectCell shortens the subject of a permit to that of its operation, which would be cut off.
func subjectCell(v *entryjson.Entry) string {
	h := chain.Header{Workspace: v.Workspace, Kind: v.Kind, Subject: v.Subject}
	subject := cmp.Or(h.OperationSubject(), v.Subject)
	switch {
	case v.Payload.Lost != 0:
		return "[lost] " + cli.OrDash(subject)
	case v.Payload.Expired:
		return "[expired] " + cli.OrDash(subject)
	case v.Payload.Redacted:
		return "[redacted] " + cli.OrDash(subject)
	}
	return subject
}

// otherTime returns an event's own time, or "" if that is within a minute of when the event was sealed.
func otherTime(v *entryjson.Entry) string {
	sealed, err := time.Parse(time.RFC3339, v.Time)
	own, ownErr := time.Parse(time.RFC3339, v.Extra.ClientTime)
	if err == nil && ownErr == nil && own.Sub(sealed).Abs() < time.Minute {
		return ""
	}
	return milliseconds(v.Extra.ClientTime)
}

// occurredCell marks a time that only the submitter vouches for.
func occurredCell(v *entryjson.Entry) string {
	seconds, _, _ := strings.Cut(cmp.Or(v.Extra.ClientTime, v.Time), ".")
	seconds = strings.TrimSuffix(seconds, "Z") + "Z"
	if otherTime(v) != "" {
		return seconds + "*"
	}
	return seconds
}

// milliseconds shortens a time with nine decimals to three.
func milliseconds(t string) string {
	if dot := strings.IndexByte(t, '.'); dot > 0 && len(t) > dot+4 {
		return t[:dot+4] + "Z"
	}
	return t
}

// uncut marks a column whose cells may exceed its width.
const uncut = -1

// fullTable is for files and pipes. The id comes last and is never cut, since people copy it. Nor are workspaces and
// actors, whose names often differ only at the end.
var fullTable = entryTable{
	{heading: "SEQUENCE", width: 9, cell: sequenceCell},
	{heading: "TIME", width: 24, cell: timeCell},
	{heading: "WORKSPACE", width: 10, cell: workspaceCell, most: uncut},
	{heading: "KIND", width: 26, cell: kindCell},
	{heading: "VERDICT", width: 10, cell: decisionOf},
	{heading: "SUBJECT", width: 20, cell: subjectCell},
	{heading: "SOURCE", width: 24, cell: sourceCell},
	{heading: "PRINCIPAL", width: 16, cell: principalCell, most: uncut},
	{heading: "OCCURRED", width: 24, cell: otherTime},
	{heading: "ID", cell: idCell},
}

// fittedTable returns the most important columns that fit a terminal.
func fittedTable(width int) entryTable {
	t := entryTable{
		{"SEQUENCE", 9, sequenceCell, 0, 0},
		{"OCCURRED", 21, occurredCell, 2, 0},
		{"BY", 10, byCell, 3, 48},
		{"KIND", 17, kindCell, 1, 32},
		{"VERDICT", 9, decisionOf, 5, 0},
		{"SUBJECT", 16, subjectCell, 4, 48},
		{"WORKSPACE", 10, workspaceCell, 6, 16},
		{"SOURCE", 20, sourceCell, 8, 40},
		{"ID", 26, idCell, 7, 72},
		{"COMMITTED", 24, timeCell, 9, 0},
	}
	for rank := len(t) - 1; rank > 0 && t.width() > width; rank-- {
		t = slices.DeleteFunc(t, func(c entryColumn) bool { return c.rank == rank })
	}
	for grown := true; grown; {
		grown = false
		for i := range t {
			if t[i].width < t[i].most && t.width() < width {
				t[i].width++
				grown = true
			}
		}
	}
	return t
}

func (t entryTable) width() int {
	n := len(t) - 1
	for _, c := range t {
		n += c.width
	}
	return n
}

func (t entryTable) headings() string {
	return t.line(func(c entryColumn) string { return c.heading })
}

func (t entryTable) row(v *entryjson.Entry) string {
	return t.line(func(c entryColumn) string { return cli.Visible(cli.OrDash(c.cell(v))) })
}

func (t entryTable) line(cell func(entryColumn) string) string {
	var b strings.Builder
	for i, c := range t {
		text := cell(c)
		if i > 0 && c.width > 0 && c.most != uncut { // a sequence is never cut
			text = cutToWidth(text, c.width)
		}
		b.WriteString(text)
		if i < len(t)-1 {
			b.WriteString(strings.Repeat(" ", 1+max(0, c.width-uniseg.StringWidth(text))))
		}
	}
	return b.String() + "\n"
}

// cutToWidth ends a text with an ellipsis if it needs more than width cells. Some characters need two.
func cutToWidth(text string, width int) string {
	if uniseg.StringWidth(text) <= width {
		return text
	}
	end := 0
	for characters := uniseg.NewGraphemes(text); characters.Next() && characters.Width() < width; width -= characters.Width() {
		_, end = characters.Positions()
	}
	return text[:end] + "…"
}

// terminalWidth returns the number of cells in a line of a terminal, or 0 for any other stream.
func terminalWidth(stream any) int {
	if f, ok := stream.(interface{ Fd() uintptr }); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil {
			return width
		}
	}
	return 0
}
