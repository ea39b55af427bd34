package main

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server"
	"github.com/exonode/exonode/node/server/servertest"
)

// onLoopback is a node whose API listens on its host's loopback interface, as by default. Another
// member does the same on its own host, so both announce the same address.
type onLoopback struct {
	*servertest.Node
	addr string
	left chan struct{}
}

func (n *onLoopback) Status(ctx context.Context) (nodeapi.Status, error) {
	s, err := n.Node.Status(ctx)
	s.NodeID, s.Leader = "nhere", "nthere"
	s.Members = []nodeapi.Member{
		{NodeID: "nhere", Name: "here", APIAddr: n.addr, Suffrage: "voter"},
		{NodeID: "nthere", Name: "there", APIAddr: n.addr, Suffrage: "voter", Leader: true},
	}
	return s, err
}

func (n *onLoopback) Leave(context.Context, nodeapi.Caller) error { close(n.left); return nil }

// served serves a node's API until the test ends. It returns a function that runs commands against
// the node.
func served(t *testing.T, n server.Node, l net.Listener) (command func(args ...string) (code int, stdout, stderr string)) {
	t.Helper()
	s, err := server.New(server.Config{Node: n, Listener: l})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	return func(args ...string) (int, string, string) {
		var stdout, stderr strings.Builder
		code := run(ctx, append(args, "--addr", l.Addr().String(), "--timeout", "1m"), strings.NewReader(""), &stdout, &stderr)
		return code, stdout.String(), stderr.String()
	}
}

// TestNamedNode checks that a command about a named node reaches that node or fails. It must not
// use another node that answers at the same address.
func TestNamedNode(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := &onLoopback{Node: servertest.New(), addr: l.Addr().String(), left: make(chan struct{})}
	against := served(t, n, l)
	command := func(args ...string) (int, string) {
		code, _, stderr := against(args...)
		return code, stderr
	}
	for _, args := range [][]string{
		{"cluster", "leave", "there", "--yes"},
		{"cluster", "leave", "nthere", "--yes"},
		{"verify", "--node", "there"},
		{"export", "--node", "there", "--out", t.TempDir() + "/x"},
	} {
		code, text := command(args...)
		if code != cli.ExitFailure || !strings.Contains(text, string(cli.CodeUnreachable)) || !strings.Contains(text, "host") {
			t.Errorf("%q: exit status %d: %s", args, code, text)
		}
	}
	select {
	case <-n.left:
		t.Fatal("the node that answered left in the place of the one that was named")
	default:
	}
	if code, text := command("cluster", "leave", "here", "--yes"); code != cli.ExitOK {
		t.Errorf("leave here: exit status %d: %s", code, text)
	}
	select {
	case <-n.left:
	case <-time.After(time.Minute):
		t.Error("the node that was named did not leave")
	}
}
