package erasurereport

import (
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
)

// TestVerdictClaimsNoMoreThanIsKnown has erasures that are almost done. Every member has confirmed their redactions.
func TestVerdictClaimsNoMoreThanIsKnown(t *testing.T) {
	confirmed := Copies{Gone: []time.Time{firstOfMarch}}
	for name, test := range map[string]struct {
		erasure api.Erasure
		// summary is empty if there must be no verdict.
		summary string
	}{
		"a preview of a repetition":  {api.Erasure{State: api.ErasurePreview, Entries: 2, Erased: 2}, "The payloads of 2 entries are erased"},
		"a preview with work to do":  {api.Erasure{State: api.ErasurePreview, Entries: 3, Erased: 2, ToErase: 1}, ""},
		"a refused request":          {api.Erasure{State: api.ErasureRefused, Entries: 3, Erased: 2}, ""},
		"an erasure that left a few": {api.Erasure{State: api.ErasureDone, Entries: 3, Erased: 2}, "The payloads of 2 of 3 entries are erased"},
		"an erasure completed later": {api.Erasure{State: api.ErasureDone, Entries: 3, Erased: 3, Later: 1, Redacted: firstOfMarch}, "A later request erased 1"},
	} {
		Judge(&test.erasure, confirmed)
		v := test.erasure.Verdict
		if (v == nil) != (test.summary == "") || v != nil && !strings.Contains(v.Summary, test.summary) {
			t.Errorf("%s: got %+v, want %q", name, v, test.summary)
		}
	}
}

// TestVerdictGivesOnlyKnownDates has no known backup, and members who may all have joined after the erasure.
func TestVerdictGivesOnlyKnownDates(t *testing.T) {
	for _, undated := range []bool{false, true} {
		e := api.Erasure{State: api.ErasureDone, Entries: 1, Erased: 1}
		Judge(&e, Copies{Gone: []time.Time{firstOfMarch}, Undated: undated})
		if v := e.Verdict; v.Deleted.IsZero() != undated || !v.BackupsUntil.IsZero() {
			t.Errorf("undated %t: got %+v", undated, v)
		}
	}
}
