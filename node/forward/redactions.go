package forward

import (
	"context"
	"errors"
	"iter"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/server"
)

// This file adds the redactions of a destination's own entries, for the setting redactions.

var allRedactions = chain.Filter{Workspace: catalog.SystemWorkspace, Kind: chain.RedactKind}

// checkRedactable returns an error unless an erased entry still shows whether a filter selected it. A guess could tell one
// customer about another's entries. A lone threshold is the exception: its destination gets the notices for the entries on
// both sides of it.
func checkRedactable(s server.Selection) error {
	f := s.Filter()
	if f.ReadsPayloads() && !s.IsThreshold() || f.Subject != "" || f.Actor != "" {
		return errors.New("redactions: an erased entry no longer matches text, where, person, subject or actor; " +
			"filter by workspace, source or kind instead")
	}
	return nil
}

// notifiesByDefault is the default of the setting redactions. With a threshold, the notices also cover entries that the
// destination never got, so they must stay within one workspace.
func notifiesByDefault(s server.Selection) bool {
	return checkRedactable(s) == nil && (!s.IsThreshold() || s.Filter().Workspace != "")
}

// candidate is an entry that a destination may get.
type candidate struct {
	chain.Record
	// added is set if the filter doesn't select its header.
	added bool
	// notifies is set for a redaction or a sweep that the destination asks for, whether or not its filter selects it.
	notifies bool
}

// fit applies a destination's whole filter.
func (c *candidate) fit(ctx context.Context, d *Destination) (server.Fit, error) {
	if c.added {
		return server.Excluded, nil
	}
	return d.selection.Examine(ctx, &c.Record)
}

// candidates yields the entries among [from, to) whose headers match a filter, in order, with the redactions and sweeps
// that d asks for.
func (f *Forwarder) candidates(ctx context.Context, d *Destination, filter chain.Filter, from, to uint64) iter.Seq2[candidate, error] {
	selected := func(yield func(candidate, error) bool) {
		for record, err := range f.chain.Scan(ctx, filter, from, to, false) {
			if !yield(candidate{Record: record}, err) {
				return
			}
		}
	}
	return adding(ctx, adding(ctx, selected, f.ownRedactions(ctx, d, from, to), to), f.sweeps(ctx, d, from, to), to)
}

// adding merges further entries below a sequence into some candidates. Both are in order. The first error ends it.
func adding(ctx context.Context, candidates iter.Seq2[candidate, error], further iter.Seq2[chain.Record, error], to uint64) iter.Seq2[candidate, error] {
	return func(yield func(candidate, error) bool) {
		next, stop := iter.Pull2(further)
		defer stop()
		record, failure, more := next()
		common := false // whether the candidate is among the further entries
		// addBefore yields the further entries before a candidate. If that is one of them, it comes anyway.
		addBefore := func(end uint64) bool {
			common = false
			for more && failure == nil && record.Sequence <= end {
				common = record.Sequence == end
				if !common && !yield(candidate{Record: record, added: true, notifies: true}, nil) {
					return false
				}
				record, failure, more = next()
			}
			if !more {
				failure = ctx.Err() // which may have ended the scan
			}
			if failure != nil {
				yield(candidate{}, failure)
			}
			return failure == nil
		}
		for c, err := range candidates {
			if err != nil {
				yield(candidate{}, err)
				return
			}
			if !addBefore(c.Sequence) {
				return
			}
			c.notifies = c.notifies || common
			if !yield(c, nil) {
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
