package node

import (
	"context"
	"time"

	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/erasure/resent"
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

// openSelectorKeys connects the keys for the selectors of erasures with their file and the peers.
func openSelectorKeys(n *network, now func() time.Time) *resent.Keys {
	var keys *resent.Keys
	keep := func(_ context.Context, theirs resent.KeyRing) (resent.KeyRing, error) { return keys.Keep(theirs) }
	keys = resent.OpenKeys(sharedfile.Config[resent.KeyRing]{
		Path: n.store.dir.Path(datadir.SelectorKeysFile), FS: n.store.dir.Files(), Peers: n.members.Others, Voters: n.members.OtherVoters, Log: n.log,
		Exchange: serve(n.trans, n.id, "selector-keys", keep),
	}, now)
	return keys
}
