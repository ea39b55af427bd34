package health

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

func TestFailedCopyHasItsOwnNotice(t *testing.T) {
	for risk, want := range map[string]int{"": 1, "a rule deletes it; ": 2} {
		got := backupFindings(&exonodev1.Backup{Location: "/backups", Risk: risk + api.BackupCopyFailed + "a part is missing"})
		if len(got) != want || got[0].Severity != Notice || !strings.Contains(got[0].Remedy, "Copy it again") {
			t.Errorf("beside the risk %q: got %+v", risk, got)
		}
	}
}
