package node

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node/ledger"
)

// NoArchive is the value of Tiers.Archive with which a node forgets its archive.
const NoArchive = "off"

// Tiers configures how entries move from plain files to compressed ones, and into an archive.
type Tiers struct {
	// SegmentAge is the age at which a segment is closed and compressed; 0 means a day.
	SegmentAge time.Duration
	// Archive is s3://BUCKET/PREFIX, a directory or NoArchive. "" means the archive that the data directory
	// already uses, if any.
	Archive string
	// Window says which archived entries stay on disk. The zero value keeps all.
	Window ledger.Window
	// Lock is for how long headers and checkpoints get Object Lock, or 0.
	Lock time.Duration
}

// location returns the value for ledger.Options.Archive.
func (t *Tiers) location() string {
	if t.Archive == NoArchive {
		return ""
	}
	return t.Archive
}

func (t *Tiers) validate() error {
	switch at := t.location(); {
	case at == "" && t.Window != ledger.Window{}:
		return fmt.Errorf("%w: --local-window needs --archive", ErrConfig)
	case t.Lock != 0 && !bucket.IsS3(at):
		return fmt.Errorf("%w: --archive-lock needs --archive s3://BUCKET/PREFIX, in a bucket with Object Lock", ErrConfig)
	case at != "":
		if _, err := bucket.Open(at); err != nil {
			return fmt.Errorf("%w: --archive: %w", ErrConfig, err)
		}
	}
	return nil
}

// leaveArchive carries out NoArchive, before the ledger is opened.
func (s *storage) leaveArchive(dir string) error {
	if s.cfg.Storage.Tiers.Archive != NoArchive {
		return nil
	}
	if err := ledger.LeaveArchive(dir, s.ledgerOptions()); err != nil {
		return fmt.Errorf("%w: --archive off: %w; to bring the entries back, replace this node with a new one that has no archive", ErrConfig, err)
	}
	return nil
}

// awaitTierRules reports, once it is so, that older builds can no longer need this node's files. A new node learns
// that from its peers, since it must compress the chain before it has applied it.
func (n *Node) awaitTierRules(ctx context.Context) bool {
	for {
		if v := n.store.view(); v.Rules() >= gates.ArchiveRules || v.Head().Size == 0 && n.net.trans.PeerRules() >= gates.ArchiveRules {
			return true
		}
		if !wait.For(ctx, planEvery) {
			return false
		}
	}
}

// runCompression compresses the ledger's closed segments for as long as the node runs.
func (n *Node) runCompression(ctx context.Context) error {
	if n.awaitTierRules(ctx) {
		// An error has failed the ledger, and watchLedger ends the node.
		_ = n.store.ledger.Compress(ctx, ledger.Compression{Age: n.cfg.Storage.Tiers.SegmentAge, Now: n.faults.Now})
	}
	return nil
}

// archiveFirst is an fsm.Fetcher that takes entries from the archive if they are there, and otherwise from peers.
// It tries the archive only once for each entry, so a wrong object can't block a catch-up.
type archiveFirst struct {
	peers  *fetcher
	ledger *ledger.Store
	// untried is the first entry that hasn't been requested yet.
	untried uint64
}

// Fetch implements fsm.Fetcher.
func (f *archiveFirst) Fetch(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		f.ledger.AwaitRoom(ctx)
		first := from >= f.untried
		f.untried = max(f.untried, to)
		if first {
			for r, err := range f.ledger.FromArchive(ctx, from, to) {
				if err != nil {
					break
				}
				if !yield(r, nil) {
					return
				}
				from++
			}
		}
		if from < to {
			f.peers.Fetch(ctx, from, to)(yield)
		}
	}
}

// Foresee tells catch-up what has expired, which the archive doesn't say.
func (f *archiveFirst) Foresee(ctx context.Context) (*chain.Expiry, error) {
	return f.peers.Foresee(ctx)
}
