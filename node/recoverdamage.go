package node

import (
	"github.com/exonode/exonode/internal/damage"
	"github.com/exonode/exonode/internal/durable"
	"github.com/exonode/exonode/internal/sums"
	"github.com/exonode/exonode/transport"
)

// This file lets a recovery continue from a directory with damaged small files. A node without peers can't
// repair them, but a new epoch can do without most: it has a new incarnation, and may have new keys.

// checkFiles finds the damaged small files. It returns an error if the recovery needs one of them.
func (s *survivor) checkFiles() error {
	if s.cfg.platform.replacesFiles() {
		return nil
	}
	var seen examination
	if err := seen.note(s.dir.loadSums()); err != nil {
		return accessError(s.dir.path, err)
	}
	found, err := s.dir.files.Check()
	if err != nil {
		return accessError(s.dir.path, err)
	}
	seen.add(found...)
	for _, d := range seen.found {
		if name := s.dir.name(d.Path); d.Remedy != damage.Reset && name != sums.File && name != "raft/"+transport.IncarnationFile {
			return refusal([]*damage.Error{d}, "recover from another node, or restore a backup (`exonode restore`)")
		}
	}
	s.damaged = seen.found
	return nil
}

// dropDamaged removes those files, and stores the records of these repairs for the node's next start. If
// the inventory itself was damaged, the new one lists the files as they are. Recovering is also how an
// operator chooses the chain of a forked node.
func (s *survivor) dropDamaged() (err error) {
	if _, err := durable.Remove(durable.OS{}, s.dir.sub(forkedFile)); err != nil || len(s.damaged) == 0 {
		return err
	}
	if s.repairs, err = readRepairLog(s.dir); err != nil {
		return err
	}
	err = s.repairs.update(func(state *repairState) {
		for _, d := range s.damaged {
			state.add(s.dir.describe(&damage.Error{Path: d.Path, Remedy: damage.Reset, Err: d.Err}))
		}
	})
	for _, d := range s.damaged {
		if err == nil && d.Path != s.dir.sub(repairsFile) {
			err = s.dir.files.Drop(d.Path)
		}
	}
	s.damaged = nil
	if err != nil {
		return err
	}
	return s.dir.files.Adopt()
}
