package sqlbox_test

import (
	"context"
	"log"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/exonode/exonode/bridge/sqlbox"
)

// await polls a condition. Its limit only guards against a hang.
func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	limit := time.After(time.Minute)
	poll := time.Tick(20 * time.Millisecond)
	for !condition() {
		select {
		case <-poll:
		case <-limit:
			t.Fatalf("waited in vain for %s", what)
		}
	}
}

// journal collects a log.
type journal struct {
	mu   sync.Mutex
	text strings.Builder
}

func (j *journal) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(b)
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

func (j *journal) await(t *testing.T, text string) {
	t.Helper()
	await(t, "the log to say "+text, func() bool { return strings.Contains(j.String(), text) })
}

// run runs a Sender until the test ends, and returns its log.
func run(t *testing.T, s *sqlbox.Sender) *journal {
	j := new(journal)
	logger := slog.Default()
	output := log.Writer()
	slog.SetDefault(slog.New(slog.NewTextHandler(j, nil)))
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	t.Cleanup(func() {
		stop()
		running.Wait()
		slog.SetDefault(logger)
		log.SetOutput(output) // SetDefault has redirected it
		if t.Failed() {
			t.Log(j)
		}
	})
	return j
}
