//level:full

package replay

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// fakeGo returns a GOROOT whose files have only the texts that the edits replace, except for one.
func fakeGo(t *testing.T, without string) string {
	t.Helper()
	texts := make(map[string]string)
	for _, e := range edits {
		if e.old != without {
			texts[e.file] += e.old + "\n"
		}
	}
	goroot := t.TempDir()
	for file, text := range texts {
		path := filepath.Join(goroot, "src", file)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return goroot
}

func TestOnlyWholeOverlay(t *testing.T) {
	for _, c := range []struct{ version, without, want string }{
		{"go1.26.8", "", ""},
		{"go1.27.0", "", "it was made for go1.26"},
		{"go1.260", "", "it was made for go1.26"},
		{"go1.26.8", "runqput(pp, newg, true)", `runtime/proc.go has "runqput(pp, newg, true)" 0 times`},
	} {
		files, err := Files(fakeGo(t, c.without), c.version, "/module")
		switch {
		case c.want == "" && (err != nil || len(files) == 0):
			t.Errorf("%+v: %d files, %v", c, len(files), err)
		case c.want != "" && (err == nil || files != nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%+v: %d files, %v", c, len(files), err)
		}
	}
}
