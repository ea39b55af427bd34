package datadir

import "github.com/exonode/exonode/internal/cluster/standby"

// storeRole marks the incarnation of a node that is about to join as a standby. A member that joins again, as after
// damage, keeps its role whatever its flags say.
func (d *Dir) storeRole() error {
	before := d.readPeers()
	wanted := before.Standby || d.Standby && !before.Voter
	if !wanted || standby.Marked(d.Incarnation) {
		return nil
	}
	state, err := d.Stores.State()
	if err != nil || state.Exists() { // Raft's state belongs to its incarnation
		return err
	}
	d.Incarnation = standby.Mark(d.Incarnation)
	return d.Replace(incarnationFile, []byte(d.Incarnation+"\n"))
}

// WasStandby reports whether the node was a standby when it last ran.
func (d *Dir) WasStandby() bool { return d.readPeers().Standby }
