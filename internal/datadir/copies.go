package datadir

import (
	"errors"
	"fmt"
	"os"

	"github.com/exonode/exonode/internal/damage"
)

// This file remembers that the directory's node has lost its seat. It must not try again with peers that know less.

// MarkCopy notes that the process at an address has this node's identity and seat. It returns the error with which the node ends.
func (d *Dir) MarkCopy(rival string) error {
	found := "the node at " + rival + " had the same identity, and the cluster counts that node"
	return errors.Join(d.copyError(found), d.Replace(copyFile, []byte(found)))
}

func (d *Dir) copyError(found string) error {
	return fmt.Errorf("%w: %s; nothing was deleted; to add this machine as a new node, move %s away, "+
		"and start it with a name of its own and without --bootstrap-expect", ErrCopy, found, d.DataDir)
}

// checkCopy returns the error of MarkCopy, if an earlier run has called it.
func (d *Dir) checkCopy() error {
	if !d.Has(copyFile) {
		return nil
	}
	found, _ := os.ReadFile(d.Path(copyFile)) // only the message needs it
	return d.copyError(string(found))
}

// MarkOlder notes that a peer has seen more of this node than the directory has. It returns the damage with which the node ends.
func (d *Dir) MarkOlder(peer string) error {
	err := errors.Join(d.olderError(peer), d.Replace(olderFile, []byte(peer)))
	if p := d.readPeers(); p.alone() { // that is out of date too
		return errors.Join(err, d.writePeers(lastPeers{NodeID: p.NodeID}))
	}
	return err
}

func (d *Dir) olderError(peer string) *damage.Error {
	return &damage.Error{Path: d.Path(RaftDir), Remedy: damage.Rejoin, Err: fmt.Errorf(
		"%w: %s has seen more of it, so the machine went back to a snapshot, or a copy of it has run meanwhile", ErrOlderDisk, peer)}
}

// checkOlder finds the damage of MarkOlder, if an earlier run has called it.
func (d *Dir) checkOlder(e *findings) error {
	if d.Has(olderFile) {
		peer, _ := os.ReadFile(d.Path(olderFile)) // only the message needs it
		e.add(d.olderError(string(peer)))
	}
	return nil
}
