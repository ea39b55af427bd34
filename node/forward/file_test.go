package forward

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/internal/files/reread"
)

func TestFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, set, reports := t.TempDir(), new(reread.Set), make(chan string, 100)
		write := func(name, text string) { must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)) }
		const a, b = "a: {directory: x}\n", "b: {webhook: 'http://h/1', secret-file: secret}\n"
		write("forward.yaml", a)
		set.OnChange(func(what string, err error) { reports <- fmt.Sprint(what, ": ", err) })
		f, err := Follow(set, filepath.Join(dir, "forward.yaml"), "")
		must(t, err)
		first := f.Destinations()[0]
		go set.Run(t.Context())
		<-time.After(time.Second / 2)
		// expect lets checks pass, and compares the names, the only report, and whether there was a change.
		expect := func(checks int, names, report string, changed bool) {
			t.Helper()
			<-time.After(time.Duration(checks) * time.Second)
			synctest.Wait()
			var got, told string
			for _, d := range f.Destinations() {
				got += d.Name
			}
			if len(reports) > 0 {
				told = <-reports
			}
			if got != names || !strings.Contains(told, report) || (told == "") != (report == "") || len(reports) > 0 || (len(f.Changed()) > 0) != changed {
				t.Fatalf("got %q, the report %q, %d more, and %d changes", got, told, len(reports), len(f.Changed()))
			}
			if changed {
				<-f.Changed()
			}
		}
		for text, reason := range map[string]string{"": "is empty", "a: {directory: x, batch: 0}": "batch: want", a + b: "secret-file"} {
			write("forward.yaml", text)
			expect(9, "a", reason, false)
		}
		must(t, os.Remove(filepath.Join(dir, "forward.yaml")))
		expect(9, "a", "forward.yaml", false)

		write("secret", strings.Repeat("A", 32))
		write("forward.yaml", b) // half of the file
		expect(1, "a", "", false)
		write("forward.yaml", b+a)
		expect(1, "a", "still changing", false)
		expect(1, "ba", "<nil>", true)
		if f.Destinations()[1] != first {
			t.Error("an unchanged destination was replaced")
		}
		write("secret", "short")
		expect(9, "ba", "secret in", false)
		write("forward.yaml", "# a comment\n"+b+a)
		expect(2, "ba", "<nil>", false)
		write("secret", strings.Repeat("A", 32))
		write("forward.yaml", strings.Replace(b, "/1", "/2", 1)+a)
		expect(2, "ba", "<nil>", true)

		// As on SIGHUP, which reports on the newest content only.
		write("forward.yaml", "- a")
		set.Check(t.Context())
		expect(0, "ba", "want lines", false)
		write("forward.yaml", "{}")
		set.Check(t.Context())
		expect(0, "", "<nil>", true)
		write("secret", "unused")
		expect(9, "", "", false)
	})
}

// TestMistakenDirectory: a node that has started with such a destination must start again.
func TestMistakenDirectory(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "forward.yaml")
	must(t, os.WriteFile(path, []byte("a: {directory: ~/audit}\n"), 0o600))
	if _, err := Load(path, ""); err == nil || !strings.Contains(err.Error(), `write "./~/audit"`) {
		t.Errorf("a new directory: got %v", err)
	}
	f, err := Follow(new(reread.Set), path, "")
	must(t, err)
	if w := f.Destinations()[0].Warning(); !strings.Contains(w, "home directory") {
		t.Errorf("at a node's start: got the warning %q", w)
	}
	must(t, os.MkdirAll(filepath.Join(dir, "~", "audit"), 0o700))
	all, err := Load(path, "")
	must(t, err)
	if w := all[0].Warning(); !strings.Contains(w, "stays in use") {
		t.Errorf("an existing directory: got the warning %q", w)
	}
}
