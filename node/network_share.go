package node

import (
	"context"

	"github.com/exonode/exonode/node/sharedfile"
)

// sharing connects a shared value with its file, and with the peers, which call the method name.
// add is the value's Add.
func sharing[T any](n *network, name, file string, add func(T) T) sharedfile.Config[T] {
	return sharedfile.Config[T]{
		Path: n.store.dir.Path(file), FS: n.store.dir.Files(), Peers: n.members.Others, Log: n.log,
		Exchange: serve(n.trans, n.id, name, func(_ context.Context, theirs T) (T, error) { return add(theirs), nil }),
	}
}
