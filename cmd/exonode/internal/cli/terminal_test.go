package cli

import (
	"os"
	"path/filepath"
	"testing"
)

// TestTerminalJoinsWrites checks that a character is escaped or kept even if two writes divide it.
func TestTerminalJoinsWrites(t *testing.T) {
	const text, want = "é注\u009b\u202e\x1b[2J\r😀\tend\n", `é注\u009b\u202e\u001b[2J\u000d😀` + "\tend\n"
	for cut := range len(text) {
		f, err := os.Create(filepath.Join(t.TempDir(), "screen"))
		if err != nil {
			t.Fatal(err)
		}
		screen := &terminal{file: f}
		for _, part := range []string{text[:cut], text[cut:]} {
			if n, err := screen.Write([]byte(part)); n != len(part) || err != nil {
				t.Fatal(n, err)
			}
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(f.Name()); string(got) != want {
			t.Errorf("cut at %d: got %q, %v", cut, got, err)
		}
	}
}
