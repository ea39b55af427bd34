package evidence

import (
	"encoding/json"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// facts are the members of governance payloads that the lists show.
type facts struct {
	Principal, Resource, Reason, Scope, Verdict string
	Workspace, Source, ID, Kind, Outcome, Code  string
	Success, Allowed, Flagged                   bool
	Grants                                      []gates.Regrant
	Count                                       uint64
}

// factsOf reads an entry of workspace system. Folding has checked its form as far as it matters.
func factsOf(e *chain.Entry) (f facts) {
	if e.Envelope != nil {
		_ = json.Unmarshal(e.Envelope.Payload, &f) // what has another type stays empty
	}
	return f
}
