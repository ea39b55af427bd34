package journal

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/files/diskqueue"
)

func TestWarnOfEarlyEnds(t *testing.T) {
	queue, err := diskqueue.Open(t.TempDir(), diskqueue.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer queue.Close()
	var log strings.Builder
	j := &Journal{Outbox: queue, Clock: time.Now, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	for i, step := range []struct {
		payload any
		want    string
	}{{catalog.BootInit{}, "1"}, {catalog.BootNetwork{}, "1"}, {catalog.BootInit{}, "2"}, {catalog.BootShutdown{}, ""}} {
		if err := j.Record("x", "", step.payload); err != nil {
			t.Fatal(err)
		}
		log.Reset()
		j.WarnOfEarlyEnds()
		_, rest, _ := strings.Cut(log.String(), "starts_in_a_row=")
		if got, _, _ := strings.Cut(rest, " "); got != step.want {
			t.Errorf("step %d: the log has %q", i, &log)
		}
	}
}
