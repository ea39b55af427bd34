package rafthost

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// errSent is how a sendingSession says that an append would have left the node.
var errSent = errors.New("sent")

type sendingSession struct{ Session }

func (sendingSession) AppendEntries(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error {
	return errSent
}

func (sendingSession) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return sendingPipeline{}, nil
}

type sendingPipeline struct{ raft.AppendPipeline }

func (sendingPipeline) AppendEntries(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	return nil, errSent
}

// TestPlaceholderIsNeverSent: raft has read entry 4 for a follower, and reads entry 5 after a snapshot has replaced both.
func TestPlaceholderIsNeverSent(t *testing.T) {
	for _, backend := range backends {
		source, node := followed(t, backend)
		if err := node.install(snapshotOf(t, source, 5)); err != nil {
			t.Fatal(err)
		}
		placeholder := new(raft.Log)
		if err := (rootedLog{node.host.log, node.stores.Manifests}).GetLog(5, placeholder); err != nil {
			t.Fatal(err)
		}
		session := checkedSession{sendingSession{}, node.host.log}
		pipeline, err := session.AppendEntriesPipeline("n2.a", "n2")
		if err != nil {
			t.Fatal(err)
		}
		commands := source.Entries(4, 6)
		for name, test := range map[string]struct {
			entries []*raft.Log
			want    error
		}{
			"the placeholder alone": {[]*raft.Log{placeholder}, errCompacted},
			"between two commands":  {[]*raft.Log{commands[0], placeholder, commands[2]}, errCompacted},
			"the commands":          {commands, errSent},
			"a new leader's no-op":  {[]*raft.Log{{Index: 5, Term: 2, Type: raft.LogNoop}}, errSent},
			"no entries":            {nil, errSent},
		} {
			req := &raft.AppendEntriesRequest{Term: 2, Entries: test.entries}
			if err := session.AppendEntries("n2.a", "n2", req, nil); !errors.Is(err, test.want) {
				t.Errorf("%s, %s: got %v, want %v", backend, name, err, test.want)
			}
			if _, err := pipeline.AppendEntries(req, nil); !errors.Is(err, test.want) {
				t.Errorf("%s, %s, in a pipeline: got %v, want %v", backend, name, err, test.want)
			}
		}
	}
}
