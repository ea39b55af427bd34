package index

import (
	"context"
	"iter"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/segments"
)

// Store is what the index needs from the ledger. All methods must be safe for concurrent use. The index may hold its own
// locks while it calls Size and Corrupt, so those two must take none.
type Store interface {
	// Size returns the number of committed entries. It never falls.
	Size() uint64
	// Segment returns an entry's segment. If that fails, it returns the zero value, and a read of the entry reports the error.
	Segment(seq uint64) segments.Segment
	// ObjectTags returns a text that changes whenever the archive's objects for an entry do.
	ObjectTags(seq uint64) string
	// Source returns a source for background work. It may wait for the archive and for peers until ctx ends.
	Source(ctx context.Context) Source
	// NewPacer returns a function that rests while commits are busy. One goroutine uses it.
	NewPacer() func(context.Context) error
	// Write runs a change of the database and keeps that open meanwhile, unless the store is closed or has failed. Any error
	// fails the store. The change doesn't exclude commits, and calls no Source.
	Write(op string, change func() error) error
	// ReplaceFile replaces a file in Config.Dir, atomically and durably. A temporary file's name must begin with name.
	ReplaceFile(name string, content []byte) error
	// Corrupt returns the store's error for some damage. It doesn't fail the store.
	Corrupt(Damage) error
	// IsEntryDamage reports whether an error of a Source only says that an entry can't be read now.
	IsEntryDamage(error) bool
}

// Source reads the store for one task, which decides how long it waits for the archive or a peer. All methods must be safe for
// concurrent use. They may wait for the writer, so the index holds none of its locks during a call.
type Source interface {
	// Read runs a read of the database and keeps that open meanwhile, unless the store is closed or has failed. An error that
	// shows damage fails the store. The read calls neither a Source nor Store.Write.
	Read(read func() error) error
	// Part returns a part of an entry, or nil if that is absent or redacted.
	Part(seq uint64, p segments.Part) ([]byte, error)
	// Records returns the first of some committed entries or, if reverse, the last ones, with their parts up to last. It returns
	// at least one entry, or an error. The caller owns the slice.
	Records(entries segments.Range, reverse bool, last segments.Part) ([]chain.Record, error)
	// Visible removes an expired payload, unless the task may see it.
	Visible(chain.Record) chain.Record
	// Plan is like segments.Reader.Plan.
	Plan(entries iter.Seq[segments.Range], reverse bool, last segments.Part)
	// Postings appends a list's first sequences among some entries to the empty buf, and returns the From of the remaining
	// entries. If reverse, it goes down from the last sequence, and returns their To. It appends none only if there are none.
	Postings(list PostingList, entries segments.Range, reverse bool, buf []uint64) (seqs []uint64, rest uint64, err error)
	// Kinds returns the kinds that begin with a prefix. It may stop once it has more than MaxPostingLists.
	Kinds(prefix string) ([]string, error)
	// Local returns a source for the same task that waits for nothing but the disk.
	Local() Source
}

// PostingList identifies the list of entries with one value, such as one kind. The store's lists include every committed entry.
type PostingList struct {
	Field Field
	Value string
}

// Field is a header field that has posting lists.
type Field byte

// These are all such fields.
const (
	ByWorkspace Field = iota + 1
	ByKind
	BySource
	ByPrincipal
)
