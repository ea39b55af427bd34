package gates_test

import (
	"errors"
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/gates"
)

func admitRepair(t *testing.T, s gates.State, workspace string) error {
	payload := catalog.ClusterRepair{NodeID: "n1", File: "raft/raft.db", Found: "missing", Remedy: "rejoin"}
	return s.Admit(workspace, catalog.KindClusterRepair, "application/json", marshal(t, payload))
}

func withRepairs(t *testing.T, s gates.State) gates.State {
	s, err := s.Raise(gates.RepairRules)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestRepairWaitsForItsRules(t *testing.T) {
	s := founded(t, gates.Production)
	if err := admitRepair(t, s, catalog.SystemWorkspace); !errors.Is(err, catalog.ErrUnknownKind) {
		t.Errorf("under rules %d: %v, want an unknown kind", s.Rules(), err)
	}
	if err := admitRepair(t, withRepairs(t, s), catalog.SystemWorkspace); err != nil {
		t.Errorf("under rules %d: %v", gates.RepairRules, err)
	}
}

// TestRegisteredRepair checks a chain that registered the name before it was built in. Its clients keep their
// schema and gate, and neither applies to the act.
func TestRegisteredRepair(t *testing.T) {
	const kind, gate = catalog.KindClusterRepair, catalog.GateToolExecute
	s := withRepairs(t, after(t, founded(t, gates.Staging), act{
		by: "olga", kind: catalog.KindCatalogRegister, subject: kind,
		payload: catalog.CatalogRegister{Kind: kind, Gate: gate, Schema: catalog.Object(`{"required":["ticket"]}`)},
	}))
	if err := admitRepair(t, s, catalog.SystemWorkspace); err != nil || s.GateIn(catalog.SystemWorkspace, kind) != "" {
		t.Errorf("the act passes gate %q: %v", s.GateIn(catalog.SystemWorkspace, kind), err)
	}
	if err := s.Admit("prod", kind, "application/json", []byte(`{"ticket":7}`)); err != nil || s.GateIn("prod", kind) != gate {
		t.Errorf("a client's event passes gate %q: %v", s.GateIn("prod", kind), err)
	}
	if admitRepair(t, s, "prod") == nil {
		t.Error("a client's event is admitted without the registered field")
	}
}
