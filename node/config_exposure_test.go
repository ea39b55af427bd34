package node

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// TestOpenClusters checks that a cluster without principals serves other machines only if the
// operator accepted that. That includes a cluster of version 0.1.
func TestOpenClusters(t *testing.T) {
	policy, err := gates.BuiltIn(gates.Production)
	if err != nil {
		t.Fatal(err)
	}
	now := json.RawMessage(policy.Encode())
	policy.KindsWait = false
	older := json.RawMessage(policy.Encode())
	for _, test := range []struct {
		name             string
		genesis          fsm.Genesis
		api              API
		exposed, refused bool
	}{
		{"loopback", fsm.Genesis{Policy: now}, API{Listen: "127.0.0.1:7482"}, false, false},
		{"beyond", fsm.Genesis{Policy: now}, API{Listen: "10.0.0.1:7482"}, true, true},
		{"all interfaces", fsm.Genesis{Policy: now}, API{Listen: ":7482"}, true, true},
		{"accepted", fsm.Genesis{Policy: now}, API{Listen: ":7482", Open: true}, true, false},
		{"accepted without TLS", fsm.Genesis{Policy: now}, API{Listen: ":7482", Insecure: true}, true, false},
		{"older", fsm.Genesis{Policy: older}, API{Listen: ":7482"}, true, true},
		{"with principals", fsm.Genesis{Policy: now, Grants: []json.RawMessage{[]byte("{}")}}, API{Listen: ":7482"}, false, false},
	} {
		c := Config{Cluster: &ClusterFile{Genesis: &test.genesis}, API: test.api}
		err := c.checkExposure()
		if c.Exposed() != test.exposed || errors.Is(err, ErrConfig) != test.refused {
			t.Errorf("%s: exposed %v, %v", test.name, c.Exposed(), err)
		}
		if err != nil && !strings.Contains(err.Error(), "--api-open") {
			t.Errorf("%s: %v does not say what to do", test.name, err)
		}
	}
}
