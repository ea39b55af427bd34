package events

import (
	"testing"

	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/client"
)

func TestNodeNames(t *testing.T) {
	calls := 0
	names := nodeNames{known: map[string]string{}, members: func() []client.Member {
		calls++
		return []client.Member{{NodeID: "a", Name: "oslo"}}
	}}
	for _, test := range []struct{ workspace, kind, subject, payload, want string }{
		{"system", "cluster.peer.add", "b", `{"node_id":"b","name":"rome","peer_addr":"h:1"}`, "rome at h:1 (b)"},
		{"system", "cluster.config", "", `{"voters":[{"address":"a"}],"nonvoters":[{"address":"b"},{"address":"c"}]}`, "oslo, rome, c"},
		{"system", "mesh.disconnect", "d", `{"node_id":"d","name":"bern"}`, "bern (d)"},
		{"system", "mesh.connect", "a", `{"node_id":"a"}`, "oslo (a)"},
		{"system", "mesh.connect", "c", `{"node_id":"c"}`, "c"},
		{"system", "discovery.found", "", `{"node_id":"","address":"h:2"}`, "h:2"},
		{"app", "mesh.connect", "a", `{"node_id":"a","name":"forged"}`, "a"},
	} {
		v := entryjson.Entry{Workspace: test.workspace, Kind: test.kind, Subject: test.subject}
		v.Payload.Data.JSON = []byte(test.payload)
		if names.subject(&v) != test.want {
			t.Errorf("%s: got %q, want %q", test.kind, names.subject(&v), test.want)
		}
	}
	if calls != 2 {
		t.Errorf("asked for the members %d times", calls)
	}
}
