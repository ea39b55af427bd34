package ledger

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// CountWorkspaces returns how many of the entries [from, to) each workspace has. It never needs the archive.
func (r Reader) CountWorkspaces(from, to uint64) (map[string]uint64, error) {
	if size := r.store.Meta().Head.Size; to > size {
		return nil, errBeyond(to-1, size)
	}
	counts, next, err := r.index().CountWorkspaces(from, to)
	if err == nil && next < to {
		err = r.countPostings(span{next, to}, counts)
	}
	if err != nil {
		return nil, err
	}
	var total uint64
	for _, count := range counts {
		total += count
	}
	if total != to-from {
		return nil, fmt.Errorf("ledger: the index has %d of the %d entries from %d on", total, to-from, from)
	}
	return counts, nil
}

// countPostings counts in the posting lists, which are always complete.
func (r Reader) countPostings(entries span, counts map[string]uint64) error {
	for workspace := ""; ; {
		err := r.reading(func() (err error) {
			workspace, err = r.store.workspaceAfter(workspace)
			return err
		})
		if err != nil || workspace == "" {
			return err
		}
		c := &cursor{table: tableWorkspace, value: workspace, pos: entries.from, end: entries.to}
		for !c.exhausted() {
			if err := errors.Join(r.ctx.Err(), r.fill(c)); err != nil {
				return err
			}
			if len(c.seqs) > 0 {
				counts[workspace] += uint64(len(c.seqs))
			}
			c.seqs = c.seqs[:0]
		}
	}
}

// workspaceAfter returns the next workspace that has a posting list in either keyspace, or "".
func (s *Store) workspaceAfter(previous string) (next string, _ error) {
	for _, sp := range []space{stagingSpace, mainSpace} { // rows move in this direction, so none is missed
		iter, err := s.db.NewIter(&pebble.IterOptions{
			LowerBound: append(appendValue(nil, sp, tableWorkspace, previous), 0, 2),
			UpperBound: tableEnd(sp, tableWorkspace),
		})
		if err != nil {
			return "", err
		}
		if iter.First() {
			workspace, _, _ := splitPostingKey(iter.Key(), sp) // after a malformed key, the total is wrong
			if next == "" || workspace < next {
				next = workspace
			}
		}
		if err := iter.Close(); err != nil {
			return "", err
		}
	}
	return next, nil
}
