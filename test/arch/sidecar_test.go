package arch

import (
	"strings"
	"testing"
)

// TestSidecarDelaysNothing checks the guide's pod. Any probe of its sidecar would make the application depend on the ledger.
func TestSidecarDelaysNothing(t *testing.T) {
	t.Chdir("../..")
	_, sidecar, _ := strings.Cut(read(t, "docs/run/SIGN-IN.md"), "\n  initContainers:\n")
	sidecar, _, _ = strings.Cut(sidecar, "\n  containers:\n")
	if !strings.Contains(sidecar, "--keep-running") || !strings.Contains(sidecar, "restartPolicy: Always") {
		t.Fatal("the guide has no sidecar that signs in")
	}
	for _, setting := range []string{"Probe:", "postStart:"} {
		if strings.Contains(sidecar, setting) {
			t.Errorf("the sidecar has %q, so the application waits for the ledger", setting)
		}
	}
}
