package server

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

// doubts collects what a caller should know besides the matches of its search. It must get only entries that the caller may read.
type doubts struct {
	undecided uint64
	hints     []string
	// others counts the matches of a person whose subject is someone or something else.
	others uint64
}

// note takes the finding for an entry. Call it once per entry.
func (d *doubts) note(found facts.Finding) {
	if found.Answer == facts.Unknown {
		d.undecided++
	}
	if found == aboutOther {
		d.others++
	}
	d.hint(found.Hint)
}

// hint adds the hints that are new.
func (d *doubts) hint(hints ...string) {
	for _, hint := range hints {
		if hint != "" && hint != countedHint && len(d.hints) < maxHints && !slices.Contains(d.hints, hint) {
			d.hints = append(d.hints, hint)
		}
	}
}

// writeTrailers adds the doubts to a response whose body has no room for them. If counted is set, it sends the count even if
// that is 0, so that the caller notices a proxy that drops trailers.
func (d *doubts) writeTrailers(w http.ResponseWriter, counted bool) {
	if counted {
		w.Header().Set(http.TrailerPrefix+api.UndecidedTrailer, strconv.FormatUint(d.undecided, 10))
	}
	room := 3 << 10 // over HTTP/1.1, Go's client fails on trailers above 4 KiB
	for _, hint := range d.hints {
		if escaped := url.PathEscape(hint); len(escaped) <= room {
			w.Header().Add(http.TrailerPrefix+api.HintTrailer, escaped)
			room -= len(escaped)
		}
	}
}
