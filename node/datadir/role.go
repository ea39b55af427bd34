package datadir

import (
	"errors"

	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/standby"
)

// role is what peersFile says about the node. It is "" for one that is new, or waits for its vote.
type role string

const (
	roleVoter   role = "voter"
	roleStandby role = "standby"
	// roleRecovered is a standby that has been recovered, and hasn't run since. It may be a copy for a rehearsal.
	roleRecovered role = "recovered standby"
	// roleRehearsal is one that has then run as a rehearsal.
	roleRehearsal role = "rehearsal"
)

func roleOf(s fsm.Server) role {
	switch {
	case s.Voter:
		return roleVoter
	case standby.Marked(s.ID):
		return roleStandby
	}
	return ""
}

// recoveredRole returns the node's role after a recovery.
func (d *Dir) recoveredRole() role {
	switch d.readPeers().Role {
	case roleStandby, roleRecovered, roleRehearsal:
		return roleRecovered
	}
	return roleVoter
}

// storeRole marks the incarnation of a node that is about to join as a standby. A member that joins again, as after
// damage, keeps its role whatever its flags say.
func (d *Dir) storeRole() error {
	before := d.readPeers().Role
	wanted := before == roleStandby || before == "" && d.Standby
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

// CheckRehearsal reports whether a start rehearses a takeover. The directory then has the real standby's key, so the node
// must avoid all peers. The error refuses a start that would disturb the real cluster.
func (d *Dir) CheckRehearsal(rehearsal bool) (takeover bool, err error) {
	was := d.readPeers().Role
	switch {
	case rehearsal && was == roleStandby:
		return false, errors.New("--rehearsal: the data directory is a standby's; copy it, run `exonode cluster recover` on the copy, and start that")
	case !rehearsal && was == roleRehearsal:
		return false, errors.New("the data directory has rehearsed a standby's takeover, so it needs --rehearsal; " +
			"only if the first site is really lost, run `exonode cluster recover` again instead")
	}
	return rehearsal && (was == roleRecovered || was == roleRehearsal), nil
}

// KeepRehearsal makes CheckRehearsal refuse ordinary starts.
func (d *Dir) KeepRehearsal() error {
	p := d.readPeers()
	p.Role = roleRehearsal
	return d.writePeers(p)
}
