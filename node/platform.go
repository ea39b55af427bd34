package node

import (
	"context"
	"fmt"
	"net"

	"github.com/hashicorp/raft-wal/types"

	"github.com/exonode/exonode/internal/files/atomicfile"
	"github.com/exonode/exonode/internal/files/diskqueue"
	"github.com/exonode/exonode/membership"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/raftstore"
)

// Platform replaces the operating system beneath a node, so that test/sim can simulate a whole
// cluster in one process. For a nil field, the node uses the operating system. Files without a
// field here stay in the data directory, such as its format, the identity and the incarnation.
type Platform struct {
	// Listen opens the listeners for peers and for the API. Their addresses must be
	// *net.TCPAddr.
	Listen func(addr string) (net.Listener, error)
	// Dial opens a connection to a peer's address.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Gossip changes the configuration of gossip, mainly its transport.
	Gossip func(*membership.GossipConfig)
	// Stores replaces the storage beneath raft.
	Stores *raftstore.Model
	// Segments is the file system for the segments of raft's log. Stores and Config.Chaos override it.
	Segments types.VFS
	// Ledger changes the options of the ledger, mainly its file system.
	Ledger func(*ledger.Options)
	// Outbox and Promises are the file systems of the outbox and of the formation promises.
	Outbox   diskqueue.FS
	Promises atomicfile.FS
	// Signing is the file system for the keys that sign checkpoints, and for the record of what
	// they signed.
	Signing atomicfile.FS
	// SetAside empties the replacements above, except Outbox, when a damaged node sets its state aside.
	SetAside func() error
	// Die ends the node where an injected fault crashes it. Its caller continues after Die
	// returns, and must not affect anything any more.
	Die func()
	// KeepEntries is ledger.Archiving.Keep.
	KeepEntries uint64
	// Without disables safeguards.
	Without Without
}

// Without disables safeguards, so that a simulation can show what each is for. The zero value
// disables none.
type Without struct {
	// PreVote disables pre-votes: a candidate starts an election without asking first whether
	// it could win.
	PreVote bool
	// Failover leaves elections to raft's timers. So does PreVote.
	Failover bool
	// TransferMend disables the restart of a raft that refuses every command because a
	// leadership transfer never ends.
	TransferMend bool
	// SnapshotMend disables the replacement of unreadable manifests.
	SnapshotMend bool
	// InstallRestart disables the restart of raft after an install over a log with a different
	// end.
	InstallRestart bool
	// Expulsion disables the check by which a removed node stops itself.
	Expulsion bool
	// Clocks makes a leader stamp entries whatever the other clocks show.
	Clocks bool
	// Runs lets any process with a member's key count as that member, however old its disk is.
	Runs bool
	// Floor lets a chain begin and serve below gates.LiveRules, as a node of the previous release does.
	Floor bool
}

// replacesFiles reports whether small files are kept outside the data directory. It has no inventory then.
func (p *Platform) replacesFiles() bool { return p.Promises != nil || p.Signing != nil }

// listen opens a listener; what names it in errors.
func (p *Platform) listen(what, addr string) (net.Listener, error) {
	if p.Listen != nil {
		return p.Listen(addr)
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("%w for %s: %w", ErrPort, what, err)
	}
	return l, nil
}

// outboxOptions returns the options for the outbox.
func (p *Platform) outboxOptions() diskqueue.Options {
	if p.Outbox == nil {
		return diskqueue.Options{}
	}
	return diskqueue.Options{Wrap: func(diskqueue.FS) diskqueue.FS { return p.Outbox }}
}
