package main

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/servertest"
)

// TestExportHasAcknowledgedEvents exports from a follower that only gets the newest event once a read asks the
// leader. Without a leader, the export still works, but warns.
func TestExportHasAcknowledgedEvents(t *testing.T) {
	t.Parallel()
	for _, hasLeader := range []bool{true, false} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		n := servertest.New()
		replicate := sync.OnceValue(func() error {
			_, err := n.Submit(t.Context(), nodeapi.Caller{Principal: "ann"}, []chain.Event{
				{Workspace: "w", Source: "s", ID: "the-newest", Kind: "note.add", ContentType: "application/json", Payload: []byte("{}")},
			})
			return err
		})
		n.SetHooks(servertest.Hooks{Await: func(_ context.Context, c nodeapi.Consistency) error {
			switch {
			case c.Level != nodeapi.Linearizable:
				return nil
			case hasLeader:
				return replicate()
			}
			return &api.Error{Code: api.NoLeader, Message: "no leader"}
		}})
		path := filepath.Join(t.TempDir(), "chain.jsonl")
		code, _, stderr := served(t, n, l)("export", "--out", path)
		text, err := os.ReadFile(path)
		if code != 0 || err != nil {
			t.Fatalf("exit status %d, %v\n%s", code, err, stderr)
		}
		if has, warns := strings.Contains(string(text), "the-newest"), strings.Contains(stderr, "may be missing"); has != hasLeader || warns == hasLeader {
			t.Errorf("with a leader: %t; the file has the event: %t\n%s", hasLeader, has, stderr)
		}
	}
}
