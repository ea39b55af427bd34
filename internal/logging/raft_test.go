//level:full

package logging

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

func TestLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		h := slog.NewJSONHandler(&out, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		}})
		l := NewRaftLogger(slog.New(h).With("node", "n1"), "raft: ", RaftLevels{hclog.Error: slog.LevelWarn})
		l.Info("for debugging")
		l.Error("election", "node", raft.Follower, "time", time.Second, "command", hclog.Fmt("%d of %d", 1, 2), "from", uint64(7))
		n2 := raft.Server{ID: "n2", Address: "n2:7480"}
		for range 150 { // two and a half minutes
			l.Error("failed to reach", "peer", n2, "error", errors.New("refused"))
			time.Sleep(time.Second)
		}
		l.Error("failed to reach", "peer", raft.ServerID("n3"), "from", raft.ServerAddress("n1"))
		l.Error("transfer", "id", &n2.ID, "address", (*raft.ServerAddress)(nil))
		want := []string{
			`{"level":"WARN","msg":"raft: election","node":"n1","raft_node":"Follower","raft_time":1000000000,"command":"1 of 2","from_index":7}`,
			`{"level":"WARN","msg":"raft: failed to reach","node":"n1","peer":"n2","error":"refused"}`,
			`{"level":"WARN","msg":"raft: failed to reach","node":"n1","peer":"n2","error":"refused","repeats":59}`,
			`{"level":"WARN","msg":"raft: failed to reach","node":"n1","peer":"n2","error":"refused","repeats":59}`,
			`{"level":"WARN","msg":"raft: failed to reach","node":"n1","peer":"n3","from":"n1"}`,
			`{"level":"WARN","msg":"raft: transfer","node":"n1","id":"n2","address":""}`,
		}
		if got := strings.TrimSpace(out.String()); got != strings.Join(want, "\n") {
			t.Errorf("%s\nwant\n%s", got, strings.Join(want, "\n"))
		}
	})
}
