package seek

import (
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/about"
)

// Call has the fields by which guarded calls can be found, besides those of a filter.
type Call struct{ Subject, Session string }

// CallOf returns the fields of an entry that holds a call's arguments, and nothing for other entries.
func CallOf(h *chain.Header) Call {
	own := about.Own(h)
	if !own.IsCall() {
		return Call{}
	}
	return Call{Subject: own.Operation().Subject, Session: Session(h)}
}

// Session returns the session that an entry names, or "".
func Session(h *chain.Header) string {
	for _, x := range h.Extensions {
		if text, ok := x.Value.(string); ok && x.Name == "session" {
			return text
		}
	}
	return ""
}
