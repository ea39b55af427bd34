package reread_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/internal/files/reread"
)

// TestRecordComesFirst checks that nothing can use a replacement that isn't recorded, not even for a trial.
func TestRecordComesFirst(t *testing.T) {
	for _, trial := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), "secret")
		set := new(reread.Set)
		source := reread.Source[string]{
			What: "secret", Paths: []string{path}, Trial: trial, Parse: func(b [][]byte) (string, error) { return string(b[0]), nil },
		}
		if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
			t.Fatal(err)
		}
		file, err := reread.Load(set.Branch(), source)
		if err != nil {
			t.Fatal(err)
		}
		full := errors.New("full")
		var recorded []string
		_ = set.Record(func(c reread.Change) error {
			if full == nil {
				recorded = append(recorded, c.Summary...)
			}
			return full
		})
		expect := func(want string) {
			t.Helper()
			file.Check()
			var used string
			_ = file.Try(func(value string) error { used = value; return nil })
			if got := fmt.Sprint(used, " ", recorded, " ", file.Unusable()); got != want {
				t.Errorf("trial %v: got %s, want %s", trial, got, want)
			}
		}
		if err := os.WriteFile(path, []byte("new"), 0o600); err != nil {
			t.Fatal(err)
		}
		expect("old [] true")
		full = nil
		expect("new [reloaded secret] false")
		expect("new [reloaded secret] false")

		source.What = "late secret"
		source.Late = true
		if _, err := reread.Load(set.Branch(), source); err != nil {
			t.Fatal(err)
		}
		expect("new [reloaded secret reloaded late secret] false")
	}
}
