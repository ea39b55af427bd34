package describe

import (
	"cmp"

	"github.com/exonode/exonode/catalog"
)

// lists describes a hold that lists its entries.
func lists(p *catalog.ChainHold) []Detail {
	does := "places"
	if p.Extends {
		does = "extends"
	}
	return []Detail{{does, "hold " + p.HoldID + ", which covers " + cmp.Or(p.Scope, "a list of entries")}, {"entries", listText(p.Entries)}, {"reason", p.Reason}}
}
