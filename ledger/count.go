package ledger

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/exonode/exonode/chain"
)

// CountEvents counts the entries below to that match a filter, and aren't in workspace system. It uses the indexes, and
// reads only the few headers that it needs to find the filter's times. It counts from the newest entry back: after an
// error, n covers the entries from rest on. The end of the reader's context is such an error.
//
// It returns errors.ErrUnsupported if the indexes can't answer, as for a filter with more than a workspace, source, kind
// and times. Scan can.
func (r Reader) CountEvents(f chain.Filter, to uint64) (n, rest uint64, err error) {
	var lists []*scan
	if err = r.store.reading(func() (err error) {
		lists, err = r.listsOf(f, to)
		return err
	}); err != nil || lists == nil {
		return 0, to, cmp.Or(err, errors.ErrUnsupported)
	}
	system, all := lists[0], lists[1:]
	rest, more := system.pos, true
	// step counts the entry before rest, or skips to the newest entry that all lists may have.
	step := func() error {
		next := rest
		for _, sc := range all {
			sc.pos = next
			seq, ok, err := sc.take()
			if more = ok; err != nil || !ok {
				return err
			}
			next = seq + 1
		}
		if next == rest {
			system.pos, next = rest, rest-1
			if seq, ok, err := system.take(); err != nil {
				return err
			} else if !ok || seq != next {
				n++
			}
		}
		rest = next
		return nil
	}
	for more && err == nil {
		err = r.store.reading(func() (err error) {
			for i := 0; i < scanLooks && more && err == nil; i++ {
				err = step()
			}
			return err
		})
		if more && err == nil {
			err = r.ctx.Err()
		}
		// On a busy machine, a context can end many milliseconds late, and callers share their time among many counts.
		if deadline, ok := r.ctx.Deadline(); more && err == nil && ok && time.Now().After(deadline) {
			err = context.DeadlineExceeded
		}
	}
	return n, rest, err
}

// listsOf returns reverse scans that only take sequences: first those of workspace system, then those of the filter's
// times, and of each of its other conditions. It returns nil if the indexes can't answer.
func (r Reader) listsOf(f chain.Filter, to uint64) (lists []*scan, _ error) {
	if f != (chain.Filter{Workspace: f.Workspace, Source: f.Source, Kind: f.Kind, TimeFrom: f.TimeFrom, TimeTo: f.TimeTo}) {
		return nil, nil
	}
	from, to, sorted, err := r.within(&f, 0, min(to, r.store.Meta().Head.Size))
	kinds := []string{f.Kind}
	if prefix, family := strings.CutSuffix(f.Kind, "*"); family && err == nil {
		err = r.consistent(func(v viewReader) (err error) {
			kinds, err = v.store.values(tableKind, prefix, v.view)
			return err
		})
	}
	if err != nil || !sorted || len(kinds) > maxIndexed {
		return nil, err
	}
	add := func(t table, values ...string) {
		sc := &scan{reader: r, reverse: true, pos: to, end: from, indexed: true}
		for _, value := range values {
			sc.cursors = append(sc.cursors, &cursor{table: t, value: value, reverse: true, pos: to, end: from})
		}
		lists = append(lists, sc)
	}
	add(tableWorkspace, "system")
	lists = append(lists, &scan{reader: r, reverse: true, pos: to, end: from})
	if f.Workspace != "" {
		add(tableWorkspace, f.Workspace)
	}
	if f.Source != "" {
		add(tableSource, f.Source)
	}
	if f.Kind != "" {
		add(tableKind, kinds...)
	}
	return lists, nil
}
