package ledger

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/network/conns"
)

// Options configure a store. The zero value is ready to use.
type Options struct {
	// FS is the file system. Nil means the operating system's.
	FS vfs.FS
	// Write, if not nil, is called before each write to a file. If it returns an error, the write
	// fails with that error. It exists to inject faults.
	Write func() error
	// Fatal, if not nil, is called with the cause as soon as an open store fails, before Pebble
	// learns of it. It should end the process: if it returns, Pebble may panic on one of its own
	// goroutines. OpenReadOnly doesn't use it.
	Fatal func(error)
	// Logger receives reports about background work. Nil discards them.
	Logger *slog.Logger
	// CacheBytes is the minimum size of the block cache. 0 means 16 MiB. The cache also uses the
	// memory that memtables leave free.
	CacheBytes int64
	// MemTableBytes is the size of one memtable. 0 means 8 MiB. Up to three exist at a time, and
	// Open may have to replay that much of the log.
	MemTableBytes int
	// Archive is the location of the archive: s3://BUCKET/PREFIX, or a directory. "" means the one that the
	// ledger was last archived to, if any.
	Archive string
	// OpenBucket, if not nil, replaces bucket.Open. It exists to inject faults.
	OpenBucket func(location string) (bucket.Bucket, error)
}

const (
	defaultCacheBytes    = 16 << 20
	defaultMemTableBytes = 8 << 20
	// maxMemTables is the number of memtables that may exist at a time.
	maxMemTables = 3
)

func (o Options) logger() *slog.Logger { return cmp.Or(o.Logger, slog.New(slog.DiscardHandler)) }

// pebble returns the database's options. fatal is called with errors from which the database can't
// recover.
func (o Options) pebble(readOnly bool, fatal func(error), opening *atomic.Bool) *pebble.Options {
	o.CacheBytes = cmp.Or(o.CacheBytes, defaultCacheBytes)
	o.MemTableBytes = cmp.Or(o.MemTableBytes, defaultMemTableBytes)
	o.Logger = o.logger()
	p := &pebble.Options{
		ReadOnly: readOnly,
		// Pebble takes memtables out of the cache's size. Without extra room for them, nothing
		// would be cached, not even the filters, which every event needs.
		CacheSize: o.CacheBytes + maxMemTables*int64(o.MemTableBytes),
		// The log chunks of this format distinguish a torn tail from damage to synced data.
		FormatMajorVersion:          pebble.FormatTableFormatV6,
		MemTableSize:                uint64(o.MemTableBytes),
		MemTableStopWritesThreshold: maxMemTables,
		// Each compaction rewrites most of the ID index, whose keys are random. Few lookups get past
		// the filter in memory, so more files in level 0 cost little.
		L0CompactionThreshold: 16,
		L0StopWritesThreshold: 32,
		LBaseMaxBytes:         64 << 20,
		// Nodes share two cores with raft and their peers. Run one compaction at a time, and a
		// second one only if compactions fall behind.
		CompactionConcurrencyRange: func() (int, int) { return 1, 2 },
		MaxOpenFiles:               conns.Share(conns.FileLimit()).Tables,
		// Trickle table writes to the disk, so that raft's fsync doesn't wait for megabytes from a
		// flush.
		BytesPerSync:  1 << 20,
		Logger:        pebbleLogger{o.Logger, fatal, opening},
		EventListener: listener(o.Logger, fatal),
	}
	p.Experimental.FileCacheShards = 1
	p.Experimental.SpanPolicyFunc = splitTables
	for i := range p.Levels {
		p.Levels[i].BlockSize = 16 << 10
		p.Levels[i].IndexBlockSize = 64 << 10
		// To commit each event exactly once, the store looks up an absent ID for every event. A
		// filter answers without a read, except in the last level (see findAll).
		p.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
		p.Levels[i].Compression = func() *sstable.CompressionProfile { return sstable.FastestCompression }
	}
	return p
}

// splitTables makes Pebble end its files where one of our tables ends. Merging the ID index, whose
// keys are random, then doesn't rewrite the other indexes.
func splitTables(startKey []byte) (pebble.SpanPolicy, []byte, error) {
	n := 1
	if len(startKey) > 1 && (startKey[0] == stagingPrefix || table(startKey[0]) == tableTile && startKey[1] < 0xff) {
		n = 2
	}
	end := bytes.Clone(startKey[:min(n, len(startKey))])
	if len(end) > 0 {
		end[len(end)-1]++
	}
	return pebble.SpanPolicy{}, end, nil
}

// listener makes the store fail on a background error. Pebble would otherwise retry forever while
// memory fills up. It also keeps Pebble from ending the process if a read finds damage: the reader
// gets the error.
func listener(log *slog.Logger, fatal func(error)) *pebble.EventListener {
	return &pebble.EventListener{
		BackgroundError: func(err error) { fatal(fmt.Errorf("background work: %w", err)) },
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			log.Error("ledger data corruption", "path", info.Path, "error", info.Details)
		},
		WriteStallBegin: func(info pebble.WriteStallBeginInfo) {
			log.Warn("ledger writes stalled", "reason", info.Reason)
		},
	}
}

// errFatal marks the errors with which pebbleLogger panics.
var errFatal = errors.New("unrecoverable database error")

// pebbleLogger forwards Pebble's messages. Pebble expects Fatalf not to return, so Fatalf panics.
// On the writer's goroutine, the store recovers from the panic and stays failed. On Pebble's own
// goroutines, the panic ends the process, as it must if a replica can't write its state.
type pebbleLogger struct {
	log   *slog.Logger
	fatal func(error)
	// opening is set while the database is being opened. The caller of Open then gets the error,
	// and the goroutine that called Fatalf blocks.
	opening *atomic.Bool
}

func (l pebbleLogger) Infof(format string, args ...any) {
	if l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug("ledger database", "message", fmt.Sprintf(format, args...))
	}
}

func (l pebbleLogger) Errorf(format string, args ...any) {
	l.log.Error("ledger database", "message", fmt.Sprintf(format, args...))
}

func (l pebbleLogger) Fatalf(format string, args ...any) {
	err := fmt.Errorf("%w: %s", errFatal, fmt.Sprintf(format, args...))
	for _, arg := range args {
		if cause, ok := arg.(error); ok {
			err = fmt.Errorf("%w: %w", errFatal, cause)
		}
	}
	l.fatal(err)
	if l.opening.Load() {
		select {} // the process is about to end
	}
	panic(err)
}
