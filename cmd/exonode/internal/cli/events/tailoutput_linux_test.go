package events

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain"
)

// TestTailOutput prints entries to a file that a killed run has left.
func TestTailOutput(t *testing.T) {
	line := func(n byte, payload string) string { return fmt.Sprintf("%d,%s,%s\n", n, chain.Hash{n}, payload) }
	resume := func(left string, offset int64, want string, texts ...string) {
		t.Helper()
		path := filepath.Join(t.TempDir(), "out")
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		check(os.WriteFile(path, []byte(left), 0o600))
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
		check(err)
		defer f.Close()
		out, err := openTailOutput(f, offset)
		check(err)
		for n, text := range texts {
			check(out.write([]byte(text), chain.Hash{byte(n)}))
		}
		if got, _ := os.ReadFile(path); string(got) != want || out.offset != int64(len(want)) {
			t.Fatalf("after %q: the file is %q with offset %d, want %q", left, got, out.offset, want)
		}
	}
	texts := []string{"headings\n" + line(0, "a"), line(1, "\"two\nlines\""), "2 a row without a hash\n"}
	all := strings.Join(texts, "")
	for cut := range len(all) + 1 {
		resume(all[:cut], 0, all, texts...)
	}
	a, b, redacted := line(0, "secret"), line(1, "b"), line(0, "redacted")
	resume(a, 0, a+b, redacted, b)
	resume(a[:len(a)-3], 0, redacted+b, redacted, b)
	resume("a note\n"+a+"half a note", 0, "a note\n"+a+"half a note\n"+b, a, b)
	resume(a, 1000, a+b, a, b) // rotated
	resume(a, -1, a+a+b, a, b) // a new state file
}
