package fsm

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// errMissingEnvelopes means that all entries are staged, but some arrived without an envelope, and
// no entry up to the manifest's head redacts them.
var errMissingEnvelopes = errors.New("fsm: envelopes are missing")

// maxFailedSearches is how often findRedactions may fail before catch-up starts again. A single
// failure is harmless: the peer may not have applied a redaction yet.
const maxFailedSearches = 3

// findRedactions looks beyond the manifest's head for redactions of the entries that arrived
// without an envelope. If the peers have redacted them since, no node can provide the envelopes any
// more. The entries that it reads must link to the manifest's head. If none of them redacts the
// missing envelopes, the peer withheld these, and findRedactions drops the entries that the peer
// sent.
func (c *Catchup) findRedactions(ctx context.Context) error {
	missing, err := c.scanBeyondHead(ctx)
	if err != nil {
		c.failedSearches++
		err = fmt.Errorf("fsm: entry %d and %d more are missing their envelopes, but no entry redacts them: %w",
			missing[0], len(missing)-1, err)
		if c.failedSearches < maxFailedSearches {
			return err
		}
		c.failedSearches = 0
		if err := c.locked(c.fsm.cfg.Staging.DropStaging); err != nil {
			return &fatalError{fmt.Errorf("fsm: drop staging: %w", err)}
		}
		return fmt.Errorf("%w: %w", ErrDiverged, err)
	}
	c.failedSearches = 0
	fold := progress{state: c.fold.state}
	encoded, err := fold.encode()
	if err != nil {
		return err
	}
	err = c.locked(func() error {
		staging := c.fsm.cfg.Staging
		if staging.Staged() != c.at {
			return nil // raft's log added entries; check again
		}
		if err := staging.Stage(&Update{State: encoded}); err != nil {
			return &fatalError{fmt.Errorf("fsm: stage: %w", err)}
		}
		c.fold = fold
		if err := staging.FlushStaging(); err != nil {
			return &fatalError{fmt.Errorf("fsm: flush staging: %w", err)}
		}
		return nil
	})
	return err
}

// scanBeyondHead reads entries after the staged head until it has found a redaction for each
// missing envelope. If it can't, it returns the entries that still lack one, and the error that
// ended the search.
func (c *Catchup) scanBeyondHead(ctx context.Context) ([]uint64, error) {
	head, epoch, missing := c.at, c.fold.state.epoch, slices.Clone(c.fold.missing)
	for {
		to := head.Size + fetchEntries
		for record, err := range c.fetcher.Fetch(ctx, head.Size, to) {
			if err != nil {
				return missing, err
			}
			e, err := checkRecord(&record, c.fsm.cfg.ChainID, head, epoch)
			if err != nil {
				return missing, err
			}
			h := &e.header
			epoch = h.Epoch
			head = chain.Head{Size: h.Sequence + 1, Hash: e.hash, Time: h.Time}
			if !gates.ActOf(h.Workspace, h.Kind).Redacts {
				continue
			}
			target, err := redactTarget(h, e.payload)
			if err != nil {
				return missing, err
			}
			// checkRecord has ensured that missing envelopes may be redacted.
			missing = slices.DeleteFunc(missing, func(seq uint64) bool { return seq == target })
			if len(missing) == 0 {
				return nil, nil
			}
		}
		if head.Size < to {
			return missing, fmt.Errorf("the chain ends at entry %d", head.Size)
		}
	}
}
