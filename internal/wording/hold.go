package wording

import (
	"fmt"

	"github.com/exonode/exonode/internal/plural"
)

// HoldCount says how many entries a legal hold covers. gone counts those of them that lack their payload.
func HoldCount(entries, gone uint64, exact bool) string {
	text := plural.Of(entries, "entry")
	switch {
	case !exact && entries == 0:
		return "an unknown number of entries"
	case !exact:
		text = "at least " + text
	}
	if gone > 0 {
		text += fmt.Sprintf(" (%d already without a payload)", gone)
	}
	return text
}
