package framed

import (
	"net/http"
	"strings"
)

// mark is the connection option that shows that a client reaches a node directly. The client adds it to a request over
// HTTP/1.1, and the node repeats it in the response. An HTTP proxy must remove connection options in both directions
// (RFC 9110, section 7.6.1), so it needn't reveal itself in any other way.
const mark = "exonode-direct"

// Mark adds the mark to the headers of a message. The message must use HTTP/1.1: HTTP/2 forbids connection options.
func Mark(h http.Header) { h.Add("Connection", mark) }

// Marked reports whether the headers of a message have the mark.
func Marked(h http.Header) bool {
	for _, list := range h.Values("Connection") {
		for option := range strings.SplitSeq(list, ",") {
			if strings.EqualFold(strings.TrimSpace(option), mark) {
				return true
			}
		}
	}
	return false
}
