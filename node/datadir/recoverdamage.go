package datadir

import (
	"errors"
	"slices"

	"github.com/exonode/exonode/internal/files/damage"
	"github.com/exonode/exonode/node/raftstore"
)

// This file lets a recovery continue from a directory with damaged files. A node without peers can't repair
// them, but a new epoch can do without most: it has a new incarnation, and may have new keys. The plan names
// all such damage, and the chain records it.

// checkFiles finds the damage. It returns an error if the recovery needs a damaged small file.
func (s *survivor) checkFiles() error {
	// Recovering is how an operator chooses the chain of such a node.
	for _, mark := range []damage.Error{{Path: forkedFile, Err: ErrForked}, {Path: copyFile, Err: ErrCopy}, {Path: olderFile, Err: ErrOlderDisk}} {
		if s.Has(mark.Path) {
			s.damaged = append(s.damaged, &damage.Error{Path: s.Path(mark.Path), Err: mark.Err})
		}
	}
	if backend, err := s.RaftBackend(); backend == "" || s.NoChecksums {
		return err // openStores refuses a directory without raft's state
	}
	var seen findings
	if err := s.checkSums(&seen); err != nil {
		return err
	}
	for _, d := range seen.found {
		if name := s.name(d.Path); d.Remedy != damage.Reset && name != sumsFile && name != incarnationFile {
			return refusal([]*damage.Error{d}, "recover from another node, or restore a backup (`exonode restore`)")
		}
	}
	s.damaged = append(s.damaged, seen.found...)
	if s.Has(recoveryFile) {
		return nil // raft's stores are being changed
	}
	_, err := raftstore.Inspect(raftstore.Config{Dir: s.Path(RaftDir)})
	if d, ok := errors.AsType[*damage.Error](err); ok {
		s.accepted = append(s.accepted, d) // unless the stores can't be opened
	}
	return nil
}

// describeDamage returns RecoveryPlan.Damage.
func (s *survivor) describeDamage() (lines []string) {
	for _, d := range slices.Concat(s.accepted, s.damaged) {
		line := s.name(d.Path) + ": " + d.Err.Error()
		switch {
		case d.Path == s.Path(olderFile):
			continue // RecoveryPlan.Barred says that
		case slices.Contains(s.accepted, d) && !s.overwritten:
			line += "; if raft's log has lost its end, acknowledged events are lost with it, so prefer another node"
		case d.Path == s.Path(SecretFile):
			line += "; the secret in the cluster file will be in force, even if it was retired, so start the node with the newest file"
		}
		lines = append(lines, line)
	}
	return lines
}

// dropDamaged removes the damaged files, and stores the records of all damage for the node's next start. If
// the checksum list itself was damaged, the new one lists the files as they are. The node is alone from now on.
func (s *survivor) dropDamaged() (err error) {
	if s.repairs, err = readRepairLog(s.Dir); err != nil {
		return err
	}
	if found := slices.Concat(s.accepted, s.damaged); len(found) > 0 {
		err = s.repairs.update(func(state *repairState) {
			for _, d := range found {
				state.add(s.describe(&damage.Error{Path: d.Path, Remedy: damage.Reset, Err: d.Err}))
			}
		})
	}
	for _, d := range s.damaged {
		if err == nil && d.Path != s.Path(repairsFile) {
			err = s.files.Drop(d.Path)
		}
		if err == nil && d.Path == s.Path(sumsFile) {
			err = s.files.Adopt()
		}
	}
	s.damaged = nil
	s.accepted = nil
	if err != nil || !s.files.InForce() {
		return err
	}
	return s.writePeers(lastPeers{NodeID: s.Identity.NodeID(), Members: 1, Voters: 1, Voter: true, Role: s.recoveredRole()})
}
