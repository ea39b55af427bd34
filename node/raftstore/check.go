package raftstore

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/segment"
)

// checkBytes is roughly how much of boltdb's log Check reads while writes wait.
const checkBytes = 1 << 20

// Check opens and reads all files again while raft runs. Damage is a *damage.Error. Its remedy is
// damage.Reset for the mark, and for an older or pending manifest. Writes only wait while Check reads small
// files, or a part of boltdb's log.
func (s *Stores) Check(ctx context.Context) error {
	d := s.disk
	if d == nil {
		return nil // a model has no files
	}
	if err := s.log.guard.Err(); err != nil {
		return err
	}
	check := d.checkSegments
	if s.Backend == BoltDB {
		check = d.checkBolt
	}
	if err := check(ctx); err != nil {
		return err
	}
	var in Inspection
	err := d.paused(func(l *layout, first, last uint64) error {
		// A manifest is durable before the log loses the entries that it replaces.
		s.Manifests.mu.Lock()
		defer s.Manifests.mu.Unlock()
		if err := in.readManifests(s.Manifests, new(logSummary)); err != nil {
			return err
		}
		if covered := in.State.SnapshotIndex; first > covered+1 || covered < s.Manifests.newest {
			return damaged(s.Manifests.dir, "the newest manifest is missing")
		}
		s.mark.mu.Lock()
		defer s.mark.mu.Unlock()
		_, err := readMark(l.dir)
		return in.drop(err)
	})
	if err == nil && len(in.Droppable) > 0 {
		return in.Droppable[0]
	}
	return err
}

// paused checks the small files, and calls read while nothing changes the log or the vote.
func (d *disk) paused(read func(l *layout, first, last uint64) error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var first, last uint64
	err := d.onLog(func() (err error) {
		if d.wal != nil {
			// This deletes nothing, but waits until raft-wal has started the next segment.
			if err := d.wal.DeleteRange(math.MaxUint64, math.MaxUint64); err != nil {
				return err
			}
		}
		if first, err = d.log().FirstIndex(); err == nil {
			last, err = d.log().LastIndex()
		}
		return err
	})
	if err != nil {
		return err
	}
	l, err := readLayout(d.cfg, nil)
	switch {
	case err != nil:
		return err
	case l.backend != d.cfg.Backend || !l.used:
		return damaged(l.dir, "its files are missing")
	case l.key != d.key:
		return damaged(l.path(keyFile), "it has changed")
	case l.walPath != d.walPath:
		return damaged(l.path(walNameFile), "it doesn't name %s", filepath.Base(d.walPath))
	case d.vote != nil && string(l.vote.encode()) != string(d.vote):
		return damaged(l.path(boltFile), "it doesn't contain the last vote")
	}
	return read(l, first, last)
}

// checkSegments checks the entries that raft-wal's log has now. Their bytes never change, and an
// open file outlives its deletion, so writes needn't wait.
func (d *disk) checkSegments(ctx context.Context) error {
	var found *layout
	var files []*os.File
	err := d.paused(func(l *layout, first, last uint64) (err error) {
		found = l
		tail := &l.segments[len(l.segments)-1]
		if tail.MaxIndex = last; last > 0 && l.segments[0].MinIndex != first {
			return damaged(l.walPath, "the list of segments starts at index %d instead of %d", l.segments[0].MinIndex, first)
		}
		files, err = l.openSegments()
		return err
	})
	if err != nil {
		return err
	}
	defer closeAll(files)
	for i, info := range found.segments {
		if err := ctx.Err(); err != nil {
			return err
		}
		path := filepath.Join(found.walPath, segment.FileName(info))
		if files[i] == nil {
			return damaged(path, "it is missing")
		}
		b, _, err := readFile(files[i])
		if err != nil {
			return blame(path, err)
		}
		if info.SealTime.IsZero() && len(b) < int(info.SizeLimit) {
			return damaged(path, "it has %d of %d bytes", len(b), info.SizeLimit)
		}
		if err := found.scanSegment(b, info, new(logSummary)); err != nil {
			return err
		}
	}
	return nil
}

// checkBolt checks boltdb's log in parts, since a write may reuse any page that it frees.
func (d *disk) checkBolt(ctx context.Context) error {
	for from, end := uint64(0), uint64(math.MaxUint64); from <= end; {
		if err := ctx.Err(); err != nil {
			return err
		}
		err := d.paused(func(l *layout, _, last uint64) error {
			log, size := &logSummary{path: l.path(boltFile)}, 0
			end = min(end, last)
			err := readBolt(log.path, boltBuckets, from == 0, func(r *boltReader) error {
				if err := r.each(voteBucket, nil, func(_, _ []byte) error { return nil }); err != nil {
					return err
				}
				return r.each(logBucket, binary.BigEndian.AppendUint64(nil, from), func(key, value []byte) error {
					if size += len(value); size > checkBytes && log.last > 0 {
						return errEnough
					}
					return log.addBolt(l, key, value)
				})
			})
			if from = end + 1; errors.Is(err, errEnough) {
				from, err = log.last+1, nil
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
