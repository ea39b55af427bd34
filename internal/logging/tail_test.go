package logging

import (
	"log/slog"
	"strings"
	"testing"
)

func TestLevelChangesForDerivedLoggers(t *testing.T) {
	var out strings.Builder
	var tail Tail
	log := tail.Wrap(slog.New(slog.NewJSONHandler(&out, nil))).With("node", "n1")
	log.Debug("hidden")
	tail.SetLevel(slog.LevelDebug)
	log.Debug("shown")
	tail.SetLevel(slog.LevelError)
	log.Warn("hidden")
	for _, text := range []string{out.String(), tail.String()} {
		if !strings.Contains(text, "shown") || !strings.Contains(text, "n1") || strings.Contains(text, "hidden") {
			t.Errorf("the log is %q", text)
		}
	}
}

func TestKeepsNewestWholeLines(t *testing.T) {
	var tail Tail
	log := tail.Wrap(slog.New(slog.DiscardHandler))
	tail.SetLevel(slog.LevelInfo)
	for i := range 350 {
		log.Info(strings.Repeat("x", 10_000), "line", i)
	}
	text := tail.String()
	if len(text) > TailSize || len(text) < TailSize-11_000 || !strings.HasPrefix(text, "time=") || !strings.HasSuffix(text, "line=349\n") {
		t.Errorf("%d bytes are kept, starting with %.20q", len(text), text)
	}
}
