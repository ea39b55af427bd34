package main

import (
	"context"
	"crypto/ed25519"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// cutOffNode has no leader, and only the first entry.
type cutOffNode struct{ server.Node }

var errCutOff = &api.Error{Code: api.NoLeader, Message: "no leader"}

func (cutOffNode) Ready() error { return errCutOff }

func (cutOffNode) Await(_ context.Context, c nodeapi.Consistency) (uint64, error) {
	if c.Level == nodeapi.Linearizable {
		return 0, errCutOff
	}
	return 1, nil
}

func (n cutOffNode) Status(ctx context.Context) (nodeapi.Status, error) {
	s, err := n.Node.Status(ctx)
	s.Leader = ""
	return s, err
}

func (cutOffNode) Submit(context.Context, nodeapi.Caller, []chain.Event) (nodeapi.Pending, error) {
	return nil, errCutOff
}

// nodeAPI returns the API of a node whose checkpoint has a size.
func nodeAPI(t *testing.T, n *servertest.Node, size uint64, cutOff bool) http.Handler {
	note := &checkpoint.Note{Checkpoint: checkpoint.Checkpoint{Origin: "log.example", Size: size}}
	note.Add(checkpoint.Signature{Name: "log.example", Bytes: make([]byte, ed25519.SignatureSize)})
	var node server.Node = &unwitnessed{n, note, note}
	if cutOff {
		node = cutOffNode{node}
	}
	s, err := server.New(server.Config{Node: node})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s.Handler()
}

func listenOn(t *testing.T, h http.Handler) string {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

// TestCommandsWithCutOffNode runs commands against that node alone, before a current one, and behind a load balancer.
func TestCommandsWithCutOffNode(t *testing.T) {
	t.Parallel()
	n := servertest.New()
	if _, err := n.Submit(t.Context(), nodeapi.Caller{Principal: "ann"}, []chain.Event{{Workspace: "w", Source: "s", ID: "the-newest", Kind: "a.b"}}); err != nil {
		t.Fatal(err)
	}
	stale, current := nodeAPI(t, n, 1, true), nodeAPI(t, n, 2, false)
	alone := listenOn(t, stale)
	both := alone + "," + listenOn(t, current)
	balancer := func(method string) string { // the first call of the method reaches the stale node
		var reached atomic.Bool
		return listenOn(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, method) && !reached.Swap(true) {
				stale.ServeHTTP(w, r)
			} else {
				current.ServeHTTP(w, r)
			}
		}))
	}
	for _, test := range []struct {
		args, addr, stdout, stderr string
		status                     int
	}{
		{"checkpoint", both, "\n2\n", "", 0},
		{"checkpoint", balancer("/GetCheckpoint"), "\n2\n", "", 0},
		{"checkpoint --timeout 4s", alone, "\n1\n", "may be outdated", 0},
		{"trust export --timeout 4s", alone, "", "may be outdated", -1}, // the fake's policy is invalid
		{"export --out " + filepath.Join(t.TempDir(), "chain.jsonl"), balancer("/Watch"), "", "", 0},
		{"cluster transfer", both, "handed over", "", 0},
		{"submit --file - --timeout 1s", alone, "", "no_leader", 1},
	} {
		t.Run(strings.Fields(test.args)[0], func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithCancel(t.Context()) // a deadline would replace --timeout
			defer time.AfterFunc(time.Minute, cancel).Stop()
			idle, producer := io.Pipe()
			defer producer.Close()
			stdin := io.MultiReader(strings.NewReader(`{"kind":"a.b","data":{}}`+"\n"), idle)
			var stdout, stderr strings.Builder
			status := run(ctx, append(strings.Fields(test.args), "--addr", test.addr), stdin, &stdout, &stderr)
			if ctx.Err() != nil || test.status >= 0 && status != test.status || !strings.Contains(stdout.String(), test.stdout) ||
				!strings.Contains(stderr.String(), test.stderr) || test.stderr == "" && strings.Contains(stderr.String(), "warning") {
				t.Errorf("exit status %d, %v\n%s%s", status, ctx.Err(), &stdout, &stderr)
			}
		})
	}
}

// TestMonitorUsesProxy has a log that only the proxy serves.
func TestMonitorUsesProxy(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", dir)
	log, trust := filepath.Join(dir, "log"), filepath.Join(dir, "trust.txt")
	if err := os.WriteFile(trust, []byte(publish(t, log, "a")), 0o644); err != nil {
		t.Fatal(err)
	}
	args := []string{
		"monitor", listenOn(t, http.NotFoundHandler()), "--proxy", listenOn(t, http.FileServer(http.Dir(log))),
		"--trust", trust, "--state", filepath.Join(dir, "state"), "--once",
	}
	var out strings.Builder
	if status := run(t.Context(), args, nil, &out, &out); status != 0 {
		t.Errorf("exit status %d: %s", status, &out)
	}
}
