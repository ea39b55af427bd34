package backupstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"syscall"
	"time"

	"github.com/exonode/exonode/chain/backup"
	"github.com/exonode/exonode/internal/bucket"
)

// This file says what counts as damage, and looks for it, from the cheapest check to the most thorough. None needs a key.

func missing(name string) error { return fmt.Errorf("%w: %s is missing", backup.ErrSeries, name) }

// unreadable is the error of a file that exists, but that can't be read until someone acts.
type unreadable struct{ error }

func (u unreadable) Unwrap() error { return u.error }

// blame turns the failure to read a file into damage, unless it may concern the whole store, or pass by itself.
func blame(name string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return missing(name)
	}
	if errors.Is(err, bucket.ErrFrozen) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EIO) {
		return unreadable{err}
	}
	return err
}

// isDamage reports whether an error is a fault of a series, and not of the store.
func isDamage(err error) bool {
	_, isUnreadable := errors.AsType[unreadable](err)
	return isUnreadable || errors.Is(err, backup.ErrDamaged) || errors.Is(err, backup.ErrSeries)
}

// probe reads a part's index and its last byte. That shows that the part exists, has its size, and can be read.
func (s *Series) probe(ctx context.Context, store bucket.Store, number uint64) (part index, _ error) {
	if err := readRecord(ctx, store, s.indexName(number), &part); err != nil {
		return part, err
	}
	r, err := store.Get(ctx, part.File, max(part.Bytes-1, 0), 2)
	if err != nil {
		return part, blame(part.File, err)
	}
	defer r.Close()
	tail, err := io.ReadAll(r)
	if err != nil {
		return part, blame(part.File, err)
	}
	if len(tail) != 1 {
		return part, fmt.Errorf("%w: %s doesn't have the size in its index", backup.ErrDamaged, part.File)
	}
	return part, nil
}

// checkEnds probes the header, and the first and last parts. A rule that expires or freezes objects begins with the oldest.
func (s *Series) checkEnds(ctx context.Context, store bucket.Store) error {
	if err := readRecord(ctx, store, s.headerName(), new(header)); err != nil {
		return err
	}
	first, err := s.probe(ctx, store, 0)
	if err != nil {
		return err
	}
	s.last.Total = max(s.last.Total, first.Bytes) // 0.4.0 kept no total
	_, err = s.probe(ctx, store, s.parts-1)
	return err
}

// checkListing returns an error if the store lists no index or no file for a part.
func (s *Series) checkListing(ctx context.Context, store bucket.Store) error {
	for _, kind := range []string{"data", "index"} {
		next := uint64(0)
		for object, err := range store.List(ctx, s.ID+"/"+kind+"/", "") {
			if err != nil {
				return blame(s.ID+"/"+kind+"/", err)
			}
			if number, ok := numberOf(object.Name); ok && number == next {
				next++
			}
		}
		if next < s.parts {
			return missing(s.name(kind, next) + "*")
		}
	}
	return nil
}

// probesPerDay limits the cost of a long series. It covers the parts of 15 days, at one per minute.
const probesPerDay = 25_000

// checkParts probes all parts. If they are too many, the date decides which, so that a restart doesn't begin again.
func (s *Series) checkParts(ctx context.Context, store bucket.Store, today time.Time) error {
	day := uint64(today.Unix()) / (24 * 3600)
	turns := (s.parts + probesPerDay - 1) / probesPerDay
	for number := day % turns; number < s.parts; number += turns {
		if _, err := s.probe(ctx, store, number); err != nil {
			return err
		}
	}
	return nil
}

// checkDigests reads the whole series back.
func (s *Series) checkDigests(ctx context.Context, store bucket.Store) error {
	if err := readRecord(ctx, store, s.headerName(), new(header)); err != nil {
		return err
	}
	return s.each(ctx, store, func(io.Reader) error { return nil })
}
