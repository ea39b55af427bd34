package client

import (
	"net/http"
	"net/url"
	"strconv"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

// OnDoubts returns a reader that calls f if a search may not find what its user means. undecided counts the entries that
// were left out since the last call, because the filter couldn't decide whether they match. hints are for people, and later
// calls can repeat them.
//
// List calls f before it yields a page, Watch before it yields a message's entries, and Extract at the end of the download.
func (r Reader) OnDoubts(f func(undecided uint64, hints []string)) Reader {
	r.doubts = &f
	return r
}

func (r Reader) noteDoubts(undecided uint64, hints []string) {
	if r.doubts != nil && (undecided > 0 || len(hints) > 0) {
		(*r.doubts)(undecided, hints)
	}
}

// noteTrailers reports the doubts at the end of an extract.
func (r Reader) noteTrailers(f *chain.Filter, trailers http.Header) {
	undecided, err := strconv.ParseUint(trailers.Get(api.UndecidedTrailer), 10, 64)
	var hints []string
	if err != nil && f.ReadsPayloads() {
		hints = append(hints, "the number of undecided entries is unknown, because of a proxy: list the same selection to check")
	}
	for _, escaped := range trailers.Values(api.HintTrailer) {
		if hint, err := url.PathUnescape(escaped); err == nil {
			hints = append(hints, hint)
		}
	}
	r.noteDoubts(undecided, hints)
}
