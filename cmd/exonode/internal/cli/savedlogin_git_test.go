package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/internal/files/outfile"
)

// People keep their settings in Git. The script gitignore.txtar tests the other directories of secrets.
func TestLoginsKeepOutOfGit(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", "")
	a := &App{Addrs: []string{"node1:7482"}}
	if err := a.SaveLogin(t.Context(), SavedLogin{Token: "secret"}); err != nil {
		t.Fatal(err)
	}
	paths, _ := a.loginFiles()
	if text, err := os.ReadFile(filepath.Join(filepath.Dir(paths[0]), outfile.IgnoreFile)); string(text) != outfile.IgnoreAll {
		t.Errorf("the ignore file has %q: %v", text, err)
	}
}
