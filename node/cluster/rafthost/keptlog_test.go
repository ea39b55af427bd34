package rafthost

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/exonode/exonode/node/ledger/ledgertest"
	"github.com/exonode/exonode/node/raftstore"
	"github.com/exonode/exonode/test/kit/leaderlog"
)

func TestDeletionDestroys(t *testing.T) {
	for name, c := range map[string]struct {
		deletion
		destroys bool
	}{
		"an uncommitted suffix":           {deletion{from: 8, to: 9, first: 1, committed: 7}, false},
		"a log with nothing committed":    {deletion{from: 1, to: 9, first: 1}, false},
		"a log that follows a snapshot":   {deletion{from: 6, to: 9, first: 6, snapshot: 5}, false},
		"compaction":                      {deletion{from: 1, to: 3, first: 1, snapshot: 5, committed: 7}, false},
		"an erasure of the whole log":     {deletion{from: 1, to: 7, first: 1, snapshot: 7, committed: 7}, false},
		"an install over a longer log":    {deletion{from: 1, to: 9, first: 1, snapshot: 5, committed: 4}, false},
		"compaction beside an install":    {deletion{from: 1, to: 7, first: 3, snapshot: 7, committed: 7}, false},
		"the last committed entry":        {deletion{from: 7, to: 9, first: 1, committed: 7}, true},
		"the whole log":                   {deletion{from: 1, to: 9, first: 1, committed: 7}, true},
		"the whole log after a snapshot":  {deletion{from: 6, to: 9, first: 6, snapshot: 5, committed: 7}, true},
		"a suffix that a snapshot covers": {deletion{from: 4, to: 7, first: 1, snapshot: 7, committed: 7}, true},
	} {
		if got := c.deletion.destroys(); got != c.destroys {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

// watchedFollower returns a follower that has seven entries of term 2, and has applied four. forks gets its alarms.
func watchedFollower(t *testing.T, backend raftstore.Backend) (f *follower, forks chan error) {
	t.Helper()
	leader := leaderlog.New(t)
	leader.Event(t)
	leader.Event(t)
	forks = make(chan error, 1)
	f = openFollower(t, t.TempDir(), backend, ledgertest.NewMemory())
	f.host.forked = func(why error) { forks <- why }
	f.start()
	if !f.append(2, 0, 0, 4, leader.Entries(1, 7)...) {
		t.Fatal("the first entries are refused")
	}
	f.await(4)
	return f, forks
}

func TestUncommittedSuffixIsDropped(t *testing.T) {
	for _, backend := range backends {
		t.Run(string(backend), func(t *testing.T) {
			f, forks := watchedFollower(t, backend)
			accepted := f.append(3, 4, 2, 4, &raft.Log{Index: 5, Term: 3, Type: raft.LogNoop})
			if !accepted || !f.has(5, 3) || f.has(6, 2) || len(forks) > 0 {
				t.Errorf("accepted: %t, with %d alarms", accepted, len(forks))
			}
		})
	}
}

func TestCommittedSuffixIsKept(t *testing.T) {
	for _, backend := range backends {
		for _, snapshot := range []bool{false, true} {
			t.Run(string(backend), func(t *testing.T) {
				f, forks := watchedFollower(t, backend)
				if snapshot {
					if err := f.host.Current().Snapshot().Error(); err != nil {
						t.Fatal(err)
					}
				}
				accepted := f.append(3, 3, 2, 3, &raft.Log{Index: 4, Term: 3, Type: raft.LogNoop})
				if accepted || !f.has(4, 2) || !f.has(7, 2) || len(forks) == 0 {
					t.Errorf("with a snapshot: %t; accepted: %t, with %d alarms", snapshot, accepted, len(forks))
				}
			})
		}
	}
}
