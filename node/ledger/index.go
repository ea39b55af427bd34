package ledger

import (
	"context"
	"encoding/binary"
	"iter"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/node/ledger/index"
	"github.com/exonode/exonode/node/ledger/segments"
)

// This file gives package index what it needs from the store.

// newIndex returns the empty index of a store whose database is open.
func newIndex(s *Store) *index.Index {
	return index.New(indexStore{s}, index.Config{DB: s.db, FS: s.fs, Dir: s.path(dbDir), Erasures: s.erasures, Failed: s.failed, Log: s.log})
}

// nameSeed derives the seed of the name index's checksums from the database's key.
func nameSeed(keys keyHasher) uint32 {
	digest := keys.digest(chain.Key{})
	return binary.BigEndian.Uint32(digest[:])
}

// index returns a reader of the index that reads entries as r does.
func (r Reader) index() index.Reader { return r.store.index.Reader(r.ctx, indexSource{r}) }

// indexStore implements index.Store.
type indexStore struct{ store *Store }

func (i indexStore) Size() uint64 { return i.store.Meta().Head.Size }

func (i indexStore) Segment(seq uint64) segments.Segment {
	segment, _ := i.store.files.At(seq) // the read reports the error
	return segment
}

func (i indexStore) ObjectTags(seq uint64) string {
	if pack := i.store.archiver.Load().Status().Listing.With(seq); pack != nil {
		return pack.Tags()
	}
	return ""
}

func (i indexStore) Source(ctx context.Context) index.Source {
	return indexSource{i.store.Reader(ctx, ReachPeers)}
}

func (i indexStore) NewPacer() func(context.Context) error {
	p := &pacer{store: i.store, copies: i.store.erasures.Segments}
	return p.Pace
}

func (i indexStore) Write(op string, change func() error) error {
	if err := i.store.enterWrite(); err != nil {
		return err
	}
	defer i.store.leave()
	return i.store.guard(op, change)
}

func (i indexStore) ReplaceFile(name string, content []byte) error {
	return replaceFile(i.store.fs, i.store.path(dbDir), name, content)
}

func (indexStore) Corrupt(d index.Damage) error {
	return &CorruptError{Part: d.Part, Sequence: d.Sequence, HasSequence: d.HasSequence, Found: d.Found, Err: d.Err}
}

func (indexStore) IsEntryDamage(err error) bool { return IsEntryDamage(err) }

// indexSource implements index.Source.
type indexSource struct{ reader Reader }

func (i indexSource) Read(read func() error) error { return i.reader.reading(read) }

func (i indexSource) Part(seq uint64, p segments.Part) ([]byte, error) { return i.reader.part(seq, p) }

func (i indexSource) Records(entries segments.Range, reverse bool, last segments.Part) ([]chain.Record, error) {
	return i.reader.records(span{entries.From, entries.To}, reverse, last)
}

func (i indexSource) Visible(rec chain.Record) chain.Record { return i.reader.visible(rec) }

func (i indexSource) Plan(entries iter.Seq[segments.Range], reverse bool, last segments.Part) {
	i.reader.plan(entries, reverse, last)
}

var postingTables = [...]table{
	index.ByWorkspace: tableWorkspace,
	index.ByKind:      tableKind,
	index.BySource:    tableSource,
	index.ByPrincipal: tablePrincipal,
}

func (i indexSource) Postings(list index.PostingList, entries segments.Range, reverse bool, buf []uint64) (seqs []uint64, rest uint64, err error) {
	c := cursor{table: postingTables[list.Field], value: list.Value, reverse: reverse, pos: entries.From, end: entries.To, seqs: buf}
	if reverse {
		c.pos, c.end = c.end, c.pos
	}
	err = i.reader.fill(&c)
	return c.seqs, c.pos, err
}

func (i indexSource) Kinds(prefix string) ([]string, error) { return i.reader.Kinds(prefix) }

func (i indexSource) Local() index.Source {
	i.reader.reach = ReachDisk
	return i
}
