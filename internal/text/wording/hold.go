package wording

import "github.com/exonode/exonode/internal/text/plural"

// HoldCount says how many entries a legal hold covers.
func HoldCount(entries uint64, exact bool) string {
	switch {
	case exact:
		return plural.Of(entries, "entry")
	case entries == 0:
		return "an unknown number of entries"
	}
	return "at least " + plural.Of(entries, "entry")
}
