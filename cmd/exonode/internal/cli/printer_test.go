package cli

import (
	"strings"
	"testing"
)

// TestPrinterFormats checks that only results go to standard output, and that results and errors follow the format.
func TestPrinterFormats(t *testing.T) {
	for output, want := range map[string]struct{ stdout, stderr string }{
		"text": {"3 entries\n", "a note\nexonode: it failed (usage)\n  retry\n"},
		"json": {"{\n  \"entries\": 3\n}\n", "a note\n" + `{"error":{"code":"usage","message":"it failed","hint":"retry"}}` + "\n"},
	} {
		var stdout, stderr strings.Builder
		pr := &Printer{Stdout: &stdout, Stderr: &stderr, Output: output}
		if err := pr.Say(map[string]int{"entries": 3}, "%d entries\n", 3); err != nil {
			t.Fatal(err)
		}
		pr.Note("a note")
		pr.NoteError(Failf(CodeUsage, "retry", "it failed"))
		if stdout.String() != want.stdout || stderr.String() != want.stderr {
			t.Errorf("%s: printed %q and %q, want %q", output, &stdout, &stderr, want)
		}
	}
}

func TestPrinterAddsNetworkHint(t *testing.T) {
	pr := &Printer{networkHint: func(error) string { return "use the proxy" }}
	got := pr.Explain(Failf(CodeUsage, "retry", "it failed"))
	if want := "exonode: it failed (usage)\n  retry; use the proxy"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
