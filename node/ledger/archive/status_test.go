package archive

import (
	"io"
	"io/fs"
	"log/slog"
	"testing"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/node/ledger/erasuretracker"
)

type namedBucket struct{ bucket.Bucket }

func (namedBucket) String() string { return "archive" }

// TestReportLogsTheError checks that the logger gets more than a text: it adds remedies by an error's type.
func TestReportLogsTheError(t *testing.T) {
	var logged any
	log := slog.New(slog.NewTextHandler(io.Discard, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == "error" {
			logged = a.Value.Any()
		}
		return a
	}}))
	a := &Archiver{Config: Config{Bucket: Bucket{Bucket: namedBucket{}}, Erasures: erasuretracker.NewTracker(true), Log: log}}
	a.report(&Status{Problems: []Problem{{Unavailable, fs.ErrPermission}}})
	if logged != fs.ErrPermission {
		t.Errorf("logged %#v", logged)
	}
}
