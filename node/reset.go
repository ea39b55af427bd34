package node

import (
	"errors"

	"github.com/exonode/exonode/membership"
)

// ResetFormation removes what a stopped node promised while a cluster formed. It is for operators who know
// that the proposer is gone for good. It reports whether there was a promise. If raft has state, the promise
// may have been kept, and the error is membership.ErrHasState.
func ResetFormation(path string) (had bool, err error) {
	d, err := openStopped(path)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	state, err := d.hasRaftState()
	if err != nil {
		return false, err
	}
	return membership.ResetPromise(d.sub("formation"), nil, state)
}
