package search

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates/facts"
)

// maxHints is the most hints in a response.
const maxHints = 8

// Doubts collects what a caller should know besides the matches of its search. It must get only entries that the caller may read.
type Doubts struct {
	Undecided uint64
	Hints     []string
	// others counts the matches of a person whose subject is someone or something else.
	others uint64
}

// Note takes the finding for an entry. Call it once per entry.
func (d *Doubts) Note(found facts.Finding) {
	if found.Answer == facts.Unknown {
		d.Undecided++
	}
	if found == aboutOther {
		d.others++
	}
	d.AddHints(found.Hint)
}

// AddHints adds the hints that are new.
func (d *Doubts) AddHints(hints ...string) {
	for _, hint := range hints {
		shown := hint != "" && hint != countedHint && hint != nearMissHint
		if shown && len(d.Hints) < maxHints && !slices.Contains(d.Hints, hint) {
			d.Hints = append(d.Hints, hint)
		}
	}
}

// WriteTrailers adds the doubts to a response whose body has no room for them. If counted is set, it sends the count even if
// that is 0, so that the caller notices a proxy that drops trailers.
func (d *Doubts) WriteTrailers(w http.ResponseWriter, counted bool) {
	if counted {
		w.Header().Set(http.TrailerPrefix+api.UndecidedTrailer, strconv.FormatUint(d.Undecided, 10))
	}
	room := 3 << 10 // over HTTP/1.1, Go's client fails on trailers above 4 KiB
	for _, hint := range d.Hints {
		if escaped := url.PathEscape(hint); len(escaped) <= room {
			w.Header().Add(http.TrailerPrefix+api.HintTrailer, escaped)
			room -= len(escaped)
		}
	}
}
