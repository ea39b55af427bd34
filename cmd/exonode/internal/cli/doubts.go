package cli

import (
	"slices"

	"github.com/exonode/exonode/internal/text/plural"
)

// DoubtLines says why a search may have missed entries: the number that its filters couldn't decide, and the node's hints.
func DoubtLines(undecided int, hints []string) (lines []string) {
	if undecided > 0 {
		lines = append(lines, "warning: left out "+plural.Long(undecided, "entry")+" that the filters couldn't decide")
	}
	for _, hint := range hints {
		lines = append(lines, "hint: "+Visible(hint))
	}
	return lines
}

// NoteDoubts prints DoubtLines as notes.
func (pr *Printer) NoteDoubts(undecided int, hints []string) {
	for _, line := range DoubtLines(undecided, hints) {
		pr.Note("%s", line)
	}
}

// maxHints limits the hints of one command, which may watch the chain for months.
const maxHints = 20

// Doubts adds up what the pages of one search report. It is not safe for concurrent use.
type Doubts struct {
	Undecided int      `json:"undecided,omitempty"`
	Hints     []string `json:"hints,omitempty"`
}

// Add is for client.Reader.OnDoubts. It drops repeated hints.
func (d *Doubts) Add(undecided uint64, hints []string) {
	d.Undecided += int(undecided)
	for _, hint := range hints {
		if len(d.Hints) < maxHints && !slices.Contains(d.Hints, hint) {
			d.Hints = append(d.Hints, hint)
		}
	}
}

// DoubtsAtOnce returns a function for client.Reader.OnDoubts that prints doubts as they come, for a search without an end.
// aside makes room for them on the screen.
func (pr *Printer) DoubtsAtOnce(aside func(print func())) func(uint64, []string) {
	var all Doubts
	return func(undecided uint64, hints []string) {
		known := len(all.Hints)
		all.Add(undecided, hints)
		aside(func() { pr.NoteDoubts(int(undecided), all.Hints[known:]) })
	}
}
