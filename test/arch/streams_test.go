package arch

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestCommandsUseGuardedStreams checks that commands write only to the streams of their App, which escape
// control characters on a terminal.
func TestCommandsUseGuardedStreams(t *testing.T) {
	direct, files := regexp.MustCompile(`\bos\.Std(out|err)\b|\bfmt\.Print`), 0
	err := filepath.WalkDir("../../cmd/exonode/internal/cli", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		files++
		source, err := os.ReadFile(path)
		if use := direct.Find(source); use != nil {
			t.Errorf("%s uses %s: write to App.Stdout or App.Stderr", path, use)
		}
		return err
	})
	if err != nil || files == 0 {
		t.Fatalf("%d files: %v", files, err)
	}
}
