package extract

import (
	"strings"
	"testing"
)

// TestSummaryNamesUncheckedFilters uses an entry that matches none of them.
func TestSummaryNamesUncheckedFilters(t *testing.T) {
	for _, name := range []string{"person", "text", "where"} {
		r := must(Verify(strings.NewReader(shop(1, 10).extract(where(0, 2, name, "false"), 2, 0, "1").String()), Options{}))
		if said := strings.Join(r.Details(), "\n"); !strings.Contains(said, "doesn't show whether the entries match the filter "+name) {
			t.Errorf("%s: %s", name, said)
		}
	}
}
