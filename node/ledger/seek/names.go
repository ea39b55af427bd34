package seek

import (
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// NeedsEnvelope reports whether only the names in an entry's envelope can decide if it matches a filter. h is the stored header.
func NeedsEnvelope(f chain.Filter, h *chain.Header) bool {
	isRequest := h.Workspace == catalog.SystemWorkspace && h.Kind == catalog.KindGovernanceEscalate
	erasable := isRequest || chain.CanEraseNames(h.Workspace, h.Kind)
	testsNames := f.Subject != "" || f.Actor != ""
	if !testsNames || !erasable || h.HasNames() {
		return false
	}
	f.Subject = ""
	f.Actor = ""
	return f.Match(h)
}
