package check_test

import (
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chaos/check"
	"github.com/exonode/exonode/chaos/history"
)

// TestSite judges a chain with event 1, a recovery, and event 3. The site was lost after five seconds.
func TestSite(t *testing.T) {
	const s = time.Second
	kept := appended(1, 1, 2*s, 2*s+ms, 1)
	after := appended(2, 3, 7*s, 8*s, 3)
	for name, test := range map[string]struct {
		ops []history.Op
		// checker must pass or fail as ok says, with a text.
		checker, text string
		ok            bool
	}{
		"the last moment is lost": {[]history.Op{kept, appended(1, 2, 4*s, 5*s-80*ms, 2), after}, check.Site, "1 of 2 acknowledged events lost, from the site's last 80ms", true},
		"others excuse that":      {[]history.Op{kept, appended(1, 2, 4*s, 5*s-80*ms, 2), after}, check.Acknowledged, "", true},
		"too much is lost":        {[]history.Op{kept, appended(1, 2, 2*s+ms, 3*s, 2), after}, check.Site, "2s before the site", false},
		"a gap before a survivor": {[]history.Op{appended(1, 2, 0, s, 2), kept, after}, check.Acknowledged, "lost", false},
		"a loss afterwards":       {[]history.Op{kept, after, appended(2, 4, 8*s, 9*s, 4)}, check.Acknowledged, "lost", false},
		"no takeover":             {[]history.Op{kept}, check.Site, "no event was acknowledged after", false},
		"a slow takeover":         {[]history.Op{kept, appended(2, 3, 7*s, 37*s, 3)}, check.Site, "came 31s after", false},
	} {
		h, f := of([]int{1, 99, 3}, test.ops...)
		f.Entries[2].Kind = catalog.KindChainRecover
		f.Entries[2].Key.Workspace = catalog.SystemWorkspace
		h.Site = &history.SiteLoss{At: 5 * s, Command: 6 * s}
		v := verdictOf(t, h, f, test.checker)
		said := strings.Join(append(v.Evidence, v.Notes...), "\n")
		if v.OK != test.ok || !strings.Contains(said, test.text) {
			t.Errorf("%s: passed: %t, with:\n%s", name, v.OK, said)
		}
	}
}
