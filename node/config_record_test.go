package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/files/diskqueue"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/node/journal"
)

// TestConfigRecorderWithoutLeader checks that the outbox keeps each change in a size that the cluster accepts, and that a
// full outbox refuses a change.
func TestConfigRecorderWithoutLeader(t *testing.T) {
	queue, err := diskqueue.Open(t.TempDir(), diskqueue.Options{MaxBytes: 3 << 19})
	if err != nil {
		t.Fatal(err)
	}
	defer queue.Close()
	log := slog.New(slog.DiscardHandler)
	r := newConfigRecorder(&process{
		cfg:     Config{Cluster: new(ClusterFile)},
		journal: &journal.Journal{NodeID: "n", Outbox: queue, Clock: time.Now, Logger: log},
		emptied: &emptiedFiles{log: log, states: make(map[listFile]listState)},
	})
	change := reread.Change{Summary: []string{"reloaded destinations"}}
	for i := range 20_000 {
		change.Settings = append(change.Settings, forwardSource(fmt.Sprint("d", i), "https://siem.example.com/?a&b", "0123456789abcdef"))
	}
	if err := r.record(change); err != nil {
		t.Fatal(err)
	}
	items, err := queue.Peek(1)
	var n journal.Note
	if err != nil || json.Unmarshal(items[0].Data, &n) != nil {
		t.Fatal(err)
	}
	if len(n.Payload) > chain.DefaultMaxPayload || !strings.HasSuffix(string(n.Payload), `more lines don't fit"]}`) {
		t.Errorf("the payload has %d bytes, and ends with %s", len(n.Payload), n.Payload[len(n.Payload)-50:])
	}
	change.Settings = change.Settings[1:]
	if err := r.record(change); !errors.Is(err, diskqueue.ErrFull) {
		t.Errorf("with a full outbox: %v", err)
	}
}
