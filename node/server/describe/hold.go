package describe

import "github.com/exonode/exonode/catalog"

// lists describes a hold that lists its entries.
func lists(p *catalog.ChainHold) []Detail {
	does := "places"
	if p.Extends {
		does = "extends"
	}
	return []Detail{{does, "hold " + p.HoldID + ", which covers only the entries that it lists"}, {"entries", listText(p.Entries)}, {"reason", p.Reason}}
}
