//level:full
//race:never

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/exonode/exonode/client"
)

// TestWrongPort checks that a hint names the API's port if every address closed the connection.
func TestWrongPort(t *testing.T) {
	closed := client.Attempt{Address: "a:7481", Err: fmt.Errorf("read: %w", io.ErrUnexpectedEOF)}
	slow := client.Attempt{Address: "b:7482", Err: context.DeadlineExceeded}
	for _, test := range []struct {
		tried []client.Attempt
		want  bool
	}{{[]client.Attempt{closed}, true}, {[]client.Attempt{closed, slow}, false}, {nil, false}} {
		_, hint := new(Printer).Describe(&client.UnreachableError{Tried: test.tried, Cause: context.DeadlineExceeded})
		if strings.Contains(hint, "7482 by default") != test.want {
			t.Errorf("%v: %s", test.tried, hint)
		}
	}
}

func TestPickMember(t *testing.T) {
	members := []client.Member{
		{NodeID: "n2abc", Name: "n1", APIAddr: "h1:7482", PeerAddr: "h1:7480"},
		{NodeID: "nzzzz", Name: "n2", APIAddr: "h2:7482", PeerAddr: "h2:7480"},
		{NodeID: "nzzyy", Name: "twin", APIAddr: "h3:7482", PeerAddr: "h3:7480"},
		{NodeID: "nqqqq", Name: "twin", APIAddr: "h4:7482", PeerAddr: "h4:7480"},
	}
	for name, want := range map[string]string{
		"n2":      "nzzzz", // the name n2 wins over the id prefix n2
		"n2a":     "n2abc",
		"nzzzz":   "nzzzz",
		"h3:7482": "nzzyy",
		"h4:7480": "nqqqq",
		"nzz":     "",
		"twin":    "",
		"n9":      "",
		"":        "",
	} {
		got, err := PickMember(members, name)
		if got.NodeID != want || (err != nil) != (want == "") || want == "" && CodeOf(err) != string(CodeUnknownNode) {
			t.Errorf("%q: %s, %v", name, got.NodeID, err)
		}
	}
}

// TestNameOfAnAbsentNode checks that a repeated "cluster remove n2" can't remove another node.
func TestNameOfAnAbsentNode(t *testing.T) {
	members := []client.Member{{NodeID: "n2345abc", Name: "n1"}}
	for _, name := range []string{"", "n", "n2", "n23", "n234"} {
		got, err := PickMember(members, name)
		if err == nil || CodeOf(err) != string(CodeUnknownNode) {
			t.Errorf("%q: %s, %v", name, got.NodeID, err)
		}
	}
	if got, err := PickMember([]client.Member{{NodeID: "nbcde", Name: "na"}}, "nb"); err == nil {
		t.Errorf("nb: %s", got.NodeID)
	}
	if _, err := PickMember(members, "n2345"); err != nil {
		t.Error(err)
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
		if got := PlainText(errors.New(in)); got != want {
			t.Errorf("%q becomes %q, want %q", in, got, want)
		}
	}
}

// TestPickReplaced checks that the error tells a lost node from a replacement with the same name.
func TestPickReplaced(t *testing.T) {
	_, err := PickMember([]client.Member{{NodeID: "nold", Name: "n2", Gossip: "dead"}, {NodeID: "nnew", Name: "n2", Gossip: "alive"}}, "n2")
	if err == nil || !strings.Contains(err.Error(), "nold (n2), dead; nnew (n2), alive") {
		t.Error(err)
	}
}
