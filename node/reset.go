package node

import (
	"errors"
	"time"

	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/raftstore"
)

// ResetFormation removes what a stopped node promised while a cluster formed. It is for operators who know
// that the proposer is gone for good. It reports whether there was a promise. If raft has state, the promise
// may have been kept, and the error is membership.ErrHasState.
func ResetFormation(path string) (had bool, err error) {
	genesis, err := DataGenesis(path)
	if err != nil {
		return false, err
	}
	d, err := openDataDir(path, genesis)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	state, err := hasRaftState(d.sub("raft"))
	if err != nil {
		return false, err
	}
	return membership.ResetPromise(d.sub("formation"), nil, state)
}

// hasRaftState reports whether the raft stores of a stopped node contain anything.
func hasRaftState(dir string) (_ bool, err error) {
	backend, err := raftBackend(dir)
	if backend == "" {
		return false, err
	}
	stores, err := raftstore.Open(raftstore.Config{
		Dir: dir, Backend: backend, WriteTimeout: 10 * time.Second, Fatal: func(error) {},
	})
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, stores.Close()) }()
	state, err := stores.State()
	return state.Exists(), err
}
