package fsm

import (
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates/about"
)

// This file finds the entries that fetched redactions name.

// earlier returns an entry in the chunk, in staging or in the chain.
func (k *chunk) earlier(seq uint64) (redactionTarget, error) {
	var header []byte
	if at := k.c.at.Size; seq >= at {
		header = k.update.Entries[seq-at].Header
	} else if err := k.c.locked(func() (err error) {
		staging := k.c.fsm.cfg.Staging
		if staging.Staged() != k.c.at {
			return errMoved
		}
		// The entry may be in an archive that is down. If the store has failed, the next write says so.
		header, err = staging.StagedHeader(seq)
		return err
	}); err != nil {
		return k.withoutHeader(seq, err)
	}
	h, err := chain.DecodeHeader(header)
	if err != nil {
		return redactionTarget{}, &fatalError{fmt.Errorf("fsm: staged entry %d: %w", seq, err)}
	}
	t := redactionTarget{header: &h, committed: true}
	if about.IsRequest(&h) && len(k.fold.state.gates.LegalHolds()) > 0 {
		if own, err := checkEnvelope(k.envelope(seq), h.Envelope.Hash, h.Envelope.Size); err == nil {
			t.payload = own.Payload
		}
	}
	return t, nil
}

// envelope returns an earlier entry's own envelope, or nil if it can't be read. It may be lost for good, which must not
// stop a node from catching up.
func (k *chunk) envelope(seq uint64) (envelope []byte) {
	if at := k.c.at.Size; seq >= at {
		return k.update.Entries[seq-at].Envelope
	}
	_ = k.c.locked(func() (err error) {
		envelope, err = k.c.fsm.cfg.Staging.StagedEnvelope(seq)
		return err
	})
	return envelope
}

// archiveFailure is the error of a read from an archive.
type archiveFailure interface {
	error
	// Wrong reports whether the archive has answered, but its object is missing or wrong.
	Wrong() bool
}

// isLost reports whether a read has failed because the archive has lost the data, whether or not that is recorded.
func isLost(err error) bool {
	if failure, ok := errors.AsType[archiveFailure](err); ok && failure.Wrong() {
		return true
	}
	return errors.As(err, new(*chain.LostError))
}

// redactionIndex is a Staging that can tell what a redaction erases without reading the entry.
type redactionIndex interface {
	RedactionOf(seq uint64) (Redaction, error)
}

// withoutHeader returns a target whose header the archive has lost. For other failures, it returns their cause.
//
// The record of that loss usually comes after the redaction, so a node that waited for the header would never reach it.
// The redaction is committed, and Replay.checkRedaction checks holds and reviews before this node cosigns it.
func (k *chunk) withoutHeader(seq uint64, cause error) (redactionTarget, error) {
	index, hasIndex := k.c.fsm.cfg.Staging.(redactionIndex)
	if !isLost(cause) || !hasIndex {
		return redactionTarget{}, cause
	}
	redaction, err := index.RedactionOf(seq)
	if err != nil {
		return redactionTarget{}, errors.Join(cause, err)
	}
	return redactionTarget{indexed: &redaction}, nil
}
