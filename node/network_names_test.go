package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/transport"
)

// Each field of a cluster.* kind that identifies a node gets a name and an address.
func TestNamesCoverKinds(t *testing.T) {
	checked := 0
	for _, kind := range catalog.Kinds() {
		for _, f := range kind.Fields {
			// previous_node_id is an earlier ID of the node in node_id.
			if !strings.HasPrefix(kind.Name, "cluster.") || !strings.Contains(f.Name, "node") || f.Name == "previous_node_id" {
				continue
			}
			checked++
			got := addNames(fmt.Appendf(nil, `{%q:"n1"}`, f.Name), func(m *nodeapi.Member) { m.Name, m.PeerAddr = `a "b" `+m.NodeID, "h:1" })
			prefix := strings.TrimSuffix(strings.TrimSuffix(f.Name, "_id"), "node")
			var fields map[string]string
			if err := json.Unmarshal(got, &fields); err != nil || fields[f.Name] != "n1" || fields[prefix+"name"] != `a "b" n1` || fields[prefix+"peer_addr"] != "h:1" {
				t.Errorf("%s: got %s, %v", kind.Name, got, err)
			}
		}
	}
	if checked < 10 {
		t.Errorf("checked only %d fields", checked)
	}
}

func TestMismatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m mismatches
		member := func(id string) bool { return id == "member" }
		old := fmt.Errorf("dial: %w", &transport.PeerBuildError{Protocol: 3})
		for i := range 2 * maxMismatches {
			m.note(fmt.Sprint(i), false, old)
		}
		m.note("member", true, old)
		m.note("member", true, errors.New("connection refused")) // it has stopped
		if got := m.current(member); len(got) != maxMismatches+1 {
			t.Errorf("got %d peers", len(got))
		}
		<-time.After(2 * strangerShown)
		if got := m.current(member); len(got) != 1 || got["member"].why != "it has protocol version 3, its peer 4" {
			t.Errorf("later: %v", got)
		}
		m.note("member", true, nil)
		if len(m.current(member)) > 0 {
			t.Error("a member that responds is still reported")
		}
	})
}
