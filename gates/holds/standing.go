package holds

import "slices"

// standingFilters are the filters that a hold can record, by their names in a selection.
var standingFilters = []string{"workspace", "source", "kind", "time_from", "time_to"}

// Standing reports whether a hold can record a selection, and so cover later entries too. For any other selection, a hold
// lists the entries that match.
func Standing(selection map[string]string) bool {
	for name := range selection {
		if !slices.Contains(standingFilters, name) {
			return false
		}
	}
	return true
}
