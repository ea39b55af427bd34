package outfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// TestWritable checks that CheckWritable leaves an existing report unchanged, and creates none.
func TestWritable(t *testing.T) {
	path := filepath.Join(t.TempDir(), "report.html")
	if err := CheckWritable(path); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a file is left: %v", err)
	}
	if err := os.WriteFile(path, []byte("an older one"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := CheckWritable(path); err != nil {
		t.Error(err)
	}
	if b, err := os.ReadFile(path); string(b) != "an older one" {
		t.Errorf("it has become %q, %v", b, err)
	}
}
