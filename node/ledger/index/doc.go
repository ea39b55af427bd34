// Package index finds a chain's entries. It keeps the search index, which has the header fields that filters test, and
// the name index, which has the hashes of erasable names. Both are derived from the entries, and any part may be missing.
// docs/decisions/0023-search.md has the reasons.
//
// The ledger owns the entries, the posting lists and the database. store.go says what the index needs of those.
//
// # Use
//
//	open      New, LoadNames, LoadSummaries, LoadVolumes, StartWork
//	commit    Gather, MarkNames and MarkRedactions before the batch; ApplyRedactions and StartWork after it
//	rebuild   MarkNames, MarkUnread
//	ask       Reader.Search, Reader.Topic, Reader.Outlines, Reader.CountWorkspaces, Unindexed
//	check     Reader.Verify, Reader.Scrub, CheckMarked
//	repair    RetryBackfill
//	close     Stop, Close, Wait
//
// The first three rows belong to the store's writer, which makes one call at a time. The rest is safe for concurrent use.
//
// A Reader returns the store's errors unchanged, since users read them. Those about damage name the entry or the row.
//
// # Locks
//
// The store's locks come before those of the index. The writer's calls, RetryBackfill and Stop never wait for the store or for
// background work, so their callers may hold the store's locks.
//
// # Files
//
//	section.go   derives a section's rows from headers; columns.go has their formats
//	indexer.go   stores the sections of commits, and backfills the others
//	search.go    takes a search through its steps
//	names.go     is the start of the name index
//	check.go     compares the index with the entries
//
// # Rows
//
//	t 250 seq:8               name index: a redaction in a section with erasable names
//	t 251 section:8           ... such a section
//	t 252 section:8           search index: a section's summary
//	t 253 column:1 hash:1 section:8   ... its subjects, actors and causes
//	t 254 section:8 column:1  ... its other columns
//	t 255 section:8 column:1  the search index of release a88cfd9c, which is only deleted
package index
