package datadir

import (
	"errors"
	"fmt"
	"os"
)

// This file remembers that the directory's node is a copy. It must not try again with peers that know less.

// MarkCopy notes that the process at an address has this node's identity and seat. It returns the error with which the node ends.
func (d *Dir) MarkCopy(rival string) error {
	found := "the node at " + rival + " had the same identity, and the cluster counts that node"
	err := d.Replace(copyFile, []byte(found))
	return errors.Join(d.copyError(found), err)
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
