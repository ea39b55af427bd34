package describe_test

import (
	"testing"

	"github.com/exonode/exonode/node/server/describe"
)

func TestNodeTitles(t *testing.T) {
	for _, test := range []struct{ workspace, kind, payload, want string }{
		{"system", "cluster.peer.remove", `{"name":"dublin","peer_addr":"h:1"}`, "Remove node dublin at h:1 (n1)"},
		{"system", "cluster.peer.remove", ``, "Remove node n1"},
		{"system", "cluster.peer.add", `{"name":"$2"}`, "Admit node $2 (n1)"},
		{"system", "cluster.transfer", `{"from_name":"cork","to_name":"dublin","to_peer_addr":"h:1"}`, "cluster.transfer: dublin at h:1 (n1)"},
		{"prod", "cluster.peer.remove", `{"name":"dublin"}`, "cluster.peer.remove: n1"},
	} {
		subject := describe.Subject(test.workspace, test.kind, "n1", []byte(test.payload))
		if got := describe.Title(test.workspace, test.kind, subject); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
