package forward

import (
	"context"
	"errors"
	"iter"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
)

// This file adds the redactions of a destination's own entries, for the setting redactions.

var allRedactions = chain.Filter{Workspace: catalog.SystemWorkspace, Kind: chain.RedactKind}

// checkRedactable returns an error unless an erased entry still shows whether a filter selected it. A guess could tell one
// customer about another's entries.
func checkRedactable(f chain.Filter) error {
	if f.ReadsPayloads() || f.Subject != "" || f.Actor != "" {
		return errors.New("redactions: an erased entry no longer matches text, where, person, subject or actor; " +
			"filter by workspace, source or kind instead")
	}
	return nil
}

// candidate is an entry that a destination may get.
type candidate struct {
	chain.Record
	// added is set for a redaction that the filter doesn't select.
	added bool
}

// candidates yields the entries among [from, to) whose headers match a filter, in order, with the redactions that d asks for.
func (f *Forwarder) candidates(ctx context.Context, d *Destination, filter chain.Filter, from, to uint64) iter.Seq2[candidate, error] {
	return func(yield func(candidate, error) bool) {
		next, stop := iter.Pull2(f.ownRedactions(ctx, d, from, to))
		defer stop()
		redaction, failure, more := next()
		// addBefore yields the redactions before an entry. If that is one of them, the filter selects it anyway.
		addBefore := func(end uint64) bool {
			for more && failure == nil && redaction.Sequence <= end {
				if redaction.Sequence < end && !yield(candidate{redaction, true}, nil) {
					return false
				}
				redaction, failure, more = next()
			}
			if failure != nil {
				yield(candidate{}, failure)
			}
			return failure == nil
		}
		for record, err := range f.chain.Scan(ctx, filter, from, to, false) {
			if err != nil {
				yield(candidate{}, err)
				return
			}
			if !addBefore(record.Sequence) || !yield(candidate{Record: record}, nil) {
				return
			}
		}
		if ctx.Err() == nil { // or the scan may have skipped entries
			addBefore(to)
		}
	}
}

// ownRedactions yields the redactions among [from, to) whose targets a destination's filter selects, if it asks for them.
func (f *Forwarder) ownRedactions(ctx context.Context, d *Destination, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		if !d.redactions {
			return
		}
		for record, err := range f.chain.Scan(ctx, allRedactions, from, to, false) {
			own := false
			if err == nil {
				own, err = f.selectsTarget(ctx, d, &record)
			}
			if (own || err != nil) && !yield(record, err) {
				return
			}
		}
		if err := ctx.Err(); err != nil {
			yield(chain.Record{}, err)
		}
	}
}

// selectsTarget reports whether a destination's filter selects the entry that a redaction erases.
func (f *Forwarder) selectsTarget(ctx context.Context, d *Destination, redaction *chain.Record) (bool, error) {
	e, err := redaction.Decode()
	if err != nil {
		return false, err
	}
	target, ok := e.Redacts()
	if !ok {
		return false, nil
	}
	for _, err := range f.chain.Scan(ctx, d.selection.Filter(), target, target+1, false) {
		return err == nil, err
	}
	return false, ctx.Err()
}
