package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/server"
	"github.com/exonode/exonode/server/servertest"
)

// TestWrongPort checks that a hint names the API's port if every address closed the connection.
func TestWrongPort(t *testing.T) {
	closed := client.Attempt{Address: "a:7481", Err: fmt.Errorf("read: %w", io.ErrUnexpectedEOF)}
	slow := client.Attempt{Address: "b:7482", Err: context.DeadlineExceeded}
	for _, test := range []struct {
		tried []client.Attempt
		want  bool
	}{{[]client.Attempt{closed}, true}, {[]client.Attempt{closed, slow}, false}, {nil, false}} {
		_, hint := problem(&client.UnreachableError{Tried: test.tried, Cause: context.DeadlineExceeded})
		if strings.Contains(hint, "7482 by default") != test.want {
			t.Errorf("%v: %s", test.tried, hint)
		}
	}
}

func TestPickMember(t *testing.T) {
	members := []client.Member{
		{NodeID: "n2abc", Name: "n1", APIAddr: "h1:7482", PeerAddr: "h1:7480"},
		{NodeID: "nzzzz", Name: "n2", APIAddr: "h2:7482", PeerAddr: "h2:7480"},
		{NodeID: "nzyyy", Name: "twin", APIAddr: "h3:7482", PeerAddr: "h3:7480"},
		{NodeID: "nqqqq", Name: "twin", APIAddr: "h4:7482", PeerAddr: "h4:7480"},
	}
	for name, want := range map[string]string{
		"n2":      "nzzzz", // the name n2 wins over the id prefix n2
		"n2a":     "n2abc",
		"nzzzz":   "nzzzz",
		"h3:7482": "nzyyy",
		"h4:7480": "nqqqq",
		"nz":      "",
		"twin":    "",
		"n9":      "",
		"":        "",
	} {
		got, err := pickMember(members, name)
		if got.NodeID != want || (err != nil) != (want == "") || want == "" && codeOf(err) != string(codeUnknownNode) {
			t.Errorf("%q: %s, %v", name, got.NodeID, err)
		}
	}
}

// onLoopback is a node whose API listens on its host's loopback interface, as by default. Another
// member does the same on its own host, so both announce the same address.
type onLoopback struct {
	*servertest.Node
	addr string
	left chan struct{}
}

func (n *onLoopback) Status(ctx context.Context) (server.Status, error) {
	s, err := n.Node.Status(ctx)
	s.NodeID, s.Leader = "nhere", "nthere"
	s.Members = []server.Member{
		{NodeID: "nhere", Name: "here", APIAddr: n.addr, Suffrage: "voter"},
		{NodeID: "nthere", Name: "there", APIAddr: n.addr, Suffrage: "voter", Leader: true},
	}
	return s, err
}

func (n *onLoopback) Leave(context.Context, server.Caller) error { close(n.left); return nil }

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
		code := run(ctx, append(args, "--addr", l.Addr().String(), "--timeout", "10s"), strings.NewReader(""), &stdout, &stderr)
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
		if code != exitFailure || !strings.Contains(text, string(codeUnreachable)) || !strings.Contains(text, "host") {
			t.Errorf("%q: exit status %d: %s", args, code, text)
		}
	}
	select {
	case <-n.left:
		t.Fatal("the node that answered left in the place of the one that was named")
	default:
	}
	if code, text := command("cluster", "leave", "here", "--yes"); code != exitOK {
		t.Errorf("leave here: exit status %d: %s", code, text)
	}
	select {
	case <-n.left:
	case <-time.After(10 * time.Second):
		t.Error("the node that was named did not leave")
	}
}

// TestPackageNames checks that errors are printed without package names, and otherwise unchanged.
func TestPackageNames(t *testing.T) {
	for in, want := range map[string]string{
		"ledger: open database: no":                    "open database: no",
		"close: node: raftstore: no":                   "close: no",
		"it may be in the chain: submit it again":      "it may be in the chain: submit it again",
		"ledger tm/d/ledger: open database: node: no":  "ledger tm/d/ledger: open database: no",
		"the client: it is gone":                       "the client: it is gone",
		"signing: contradicts what was signed before":  "contradicts what was signed before",
		"checkpoint of a node: not signed by the node": "checkpoint of a node: not signed by the node",
	} {
		if got := plainly(errors.New(in)); got != want {
			t.Errorf("%q becomes %q, want %q", in, got, want)
		}
	}
}

// TestPickReplaced checks that the error tells a lost node from a replacement with the same name.
func TestPickReplaced(t *testing.T) {
	_, err := pickMember([]client.Member{{NodeID: "nold", Name: "n2", Gossip: "dead"}, {NodeID: "nnew", Name: "n2", Gossip: "alive"}}, "n2")
	if err == nil || !strings.Contains(err.Error(), "nold (n2), dead; nnew (n2), alive") {
		t.Error(err)
	}
}
