package node

import (
	"errors"
	"os"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/raftstore"
)

// TestResetFormation clears a promise, but none that raft may have kept.
func TestResetFormation(t *testing.T) {
	if _, err := ResetFormation(t.TempDir()); !errors.Is(err, datadir.ErrForeignData) {
		t.Errorf("an empty directory: %v", err)
	}
	dir := t.TempDir()
	d, err := datadir.Lock(datadir.Config{DataDir: dir, Genesis: "gen"})
	if err == nil {
		err = os.Mkdir(d.Path(datadir.FormationDir), 0o700)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ResetFormation(dir); !errors.Is(err, datadir.ErrDataInUse) {
		t.Errorf("a running node's: %v", err)
	}
	promises, err := membership.OpenPromises(d.Path(datadir.FormationDir), nil)
	if err != nil {
		t.Fatal(err)
	}
	proposal := membership.Proposal{Members: []membership.Member{{NodeID: "a", ServerID: "a.1"}, {NodeID: "b", ServerID: "b.1"}}}
	if _, err := promises.Promise(proposal); err != nil {
		t.Fatal(err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	for i, want := range []bool{true, false} {
		if had, err := ResetFormation(dir); had != want || err != nil {
			t.Errorf("reset %d: %v, %v", i, had, err)
		}
	}
	stores, err := raftstore.Open(raftstore.Config{Dir: d.Path(datadir.RaftDir), Backend: raftstore.WAL, WriteTimeout: 1 << 40, Fatal: func(error) {}})
	if err != nil {
		t.Fatal(err)
	}
	if err := stores.Bootstrap(raft.Configuration{Servers: []raft.Server{{ID: "a.1", Address: "a"}}}); err != nil {
		t.Fatal(err)
	}
	if err := stores.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := ResetFormation(dir); !errors.Is(err, membership.ErrHasState) {
		t.Errorf("with raft state: %v", err)
	}
}
