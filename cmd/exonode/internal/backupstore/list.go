package backupstore

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/bucket"
)

// This file finds a store's series and their ends. Its requests don't grow with the age of a series.

// Exist reports whether a store shows a series. It ignores errors, since a backup of another form may need no listing.
func Exist(ctx context.Context, store bucket.Store) bool {
	top, _ := listTop(ctx, store)
	ids, _ := top.seriesIDs(ctx, store)
	return len(ids) > 0
}

// top has the IDs in the names of a store's headers and folders.
type top struct{ headers, folders []string }

func listTop(ctx context.Context, store bucket.Store) (t top, _ error) {
	for object, err := range store.List(ctx, headerPrefix, "") {
		if err != nil {
			return t, err
		}
		id, isHeader := strings.CutSuffix(strings.TrimPrefix(object.Name, headerPrefix), headerSuffix)
		if isHeader && IsID(id) {
			t.headers = append(t.headers, id)
		}
	}
	folders, err := store.Folders(ctx)
	t.folders = slices.DeleteFunc(folders, func(name string) bool { return !IsID(name) })
	return t, err
}

func (t top) equal(other top) bool {
	return slices.Equal(t.headers, other.headers) && slices.Equal(t.folders, other.folders)
}

// seriesIDs also finds a series that has lost its header. A restore must not pass over that in silence.
func (t top) seriesIDs(ctx context.Context, store bucket.Store) ([]string, error) {
	ids := slices.Clone(t.headers)
	for _, id := range t.folders {
		if slices.Contains(ids, id) {
			continue
		}
		name, err := (&Series{ID: id}).partFrom(ctx, store, 0)
		if err != nil && !isDamage(err) {
			return ids, err
		}
		if name != "" || err != nil {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// List returns a store's series, oldest first.
func List(ctx context.Context, store bucket.Store) ([]Series, error) {
	t, err := listTop(ctx, store)
	if err != nil {
		return nil, err
	}
	return t.load(ctx, store)
}

func (t top) load(ctx context.Context, store bucket.Store) ([]Series, error) {
	ids, err := t.seriesIDs(ctx, store)
	if err != nil {
		return nil, err
	}
	all := make([]Series, len(ids))
	for i, id := range ids {
		s := &all[i]
		s.ID = id
		s.damage = s.load(ctx, store)
		if s.damage != nil && !isDamage(s.damage) {
			return nil, s.damage
		}
		if s.Began.IsZero() {
			name, _ := s.partFrom(ctx, store, 0) // the series is unreadable anyway
			s.encrypted = strings.HasSuffix(name, ".age")
		}
	}
	return inOrder(all), nil
}

// inOrder sorts series by their dates. A clock may have been wrong, so the headers can overrule those.
func inOrder(all []Series) (sorted []Series) {
	began := func(s Series) time.Time { return cmp.Or(s.Began, s.named().Add(time.Second-1)) }
	slices.SortStableFunc(all, func(a, b Series) int { return began(a).Compare(began(b)) })
	for _, s := range all {
		at := slices.IndexFunc(sorted, func(other Series) bool { return slices.Contains(other.After, s.ID) })
		if at < 0 {
			at = len(sorted)
		}
		sorted = slices.Insert(sorted, at, s)
	}
	return sorted
}

func (s *Series) load(ctx context.Context, store bucket.Store) (err error) {
	if err := readRecord(ctx, store, s.headerName(), &s.header); err != nil {
		return err
	}
	s.encrypted = len(s.Keys) > 0
	s.parts, err = s.count(ctx, store)
	if err != nil {
		return err
	}
	if s.parts > 0 {
		if err := readRecord(ctx, store, s.indexName(s.parts-1), &s.last); err != nil {
			return err
		}
	}
	return s.checkEnd(ctx, store)
}

// count returns the number of parts.
func (s *Series) count(ctx context.Context, store bucket.Store) (parts uint64, _ error) {
	for step := uint64(1 << 24); step >= bucket.PageSize/2; step /= 2 {
		name := s.indexName(parts + step - 1)
		_, err := store.Stat(ctx, name)
		if err == nil {
			parts += step
		} else if !errors.Is(err, fs.ErrNotExist) {
			return 0, blame(name, err)
		}
	}
	// A listing finds the rest. It also leads past a missing index, which the bisection takes for the end.
	after := ""
	if parts > 0 {
		after = s.indexName(parts - 1)
	}
	for object, err := range store.List(ctx, s.ID+"/index/", after) {
		if err != nil {
			return 0, blame(s.ID+"/index/", err)
		}
		if number, ok := numberOf(object.Name); ok {
			parts = max(parts, number+1)
		}
	}
	return parts, nil
}

// partFrom returns the name of the first part that has at least a number, or "".
func (s *Series) partFrom(ctx context.Context, store bucket.Store, least uint64) (string, error) {
	after := ""
	if least > 0 {
		after = s.name("data", least-1) // its folder exists
	}
	for object, err := range store.List(ctx, s.ID+"/data/", after) {
		if err != nil {
			return "", blame(s.ID+"/data/", err)
		}
		if number, ok := numberOf(object.Name); ok && number >= least {
			return object.Name, nil
		}
	}
	return "", nil
}

// checkEnd returns an error if the series has lost its last indexes. One part without an index is normal: a writer may
// be adding it, or have crashed.
func (s *Series) checkEnd(ctx context.Context, store bucket.Store) error {
	next, err := s.partFrom(ctx, store, s.parts)
	if err != nil || next == "" {
		return err
	}
	s.unindexed = true
	later, err := s.partFrom(ctx, store, s.parts+1)
	if err != nil || later == "" {
		return err
	}
	parts, err := s.count(ctx, store)
	if err != nil || parts > s.parts { // a writer has added some
		return err
	}
	return missing(s.indexName(parts))
}
