package python

import (
	"os/exec"
	"testing"
)

// TestReading checks that batches, pipes and temporary files don't change what verify.py finds.
func TestReading(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), python(t), "-B", "testdata/reading.py")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
