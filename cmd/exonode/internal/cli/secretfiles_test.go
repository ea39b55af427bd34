package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestOpenSecrets(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for mode, want := range map[os.FileMode]string{
		0o600: "", 0o400: "", 0o640: "", 0o644: "can read", 0o666: "can change", 0o660: "can change",
	} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		for _, name := range secretFlags {
			cmd := new(cobra.Command)
			cmd.Flags().String(name, path, "")
			got := strings.Join(OpenSecrets(cmd), "\n")
			if want == "" && got != "" || !strings.Contains(got, want) {
				t.Errorf("mode %o of --%s: %q, want %q", mode, name, got, want)
			}
		}
	}
	cmd := new(cobra.Command)
	cmd.Flags().String("cluster", filepath.Join(t.TempDir(), "none"), "")
	if got := OpenSecrets(cmd); got != nil {
		t.Errorf("warned of no file: %q", got)
	}
}
