// Package ledger stores one chain durably. Entries and Merkle tiles are in segment files, and
// everything else is in a Pebble database. It implements package fsm's Store and Staging, serves
// reads and proofs beside the one writer, and refuses to open if its parts disagree.
//
// It doesn't decide whether an entry may be in the chain, who may see it, or when to take a snapshot. Its search index stores
// each entry's topic, so that the server can decide who sees it; package seek derives that, and the ledger only hands it back.
// It knows the few acts that affect its own files, such as redactions and recoveries: test/arch/acts_test.go lists them.
//
// Of raft, it only knows three numbers, which it stores with each Update and compares on
// boot (CheckRaft). The state machine writes it, node and server read it, and the verifier reads a
// stopped node's directory through OpenReadOnly.
//
// # Layout
//
// A ledger's directory has the file LEDGER with the format's name and version, the segments in
// entries/ (see package segments), and the database in db/. migrate.go describes the previous
// format. Each row's key starts with a table's letter. Numbers are big-endian, so that rows sort by
// sequence:
//
//	F                         the id index's secret key; written once, by Create
//	M                         meta: head, root, applied index and term, raft epoch
//	P                         promoted: the rows of entries [a,b) are still in staging
//	S                         folded state
//	U                         first entry whose slot has no row yet (see unwritten.go)
//	i digest:16               slot of an event key: state:1 sequence:uvarint check:16?
//	k kind 0 1 seq:8          posting list of a kind
//	o source 0 1 seq:8        ... of a source
//	p principal 0 1 seq:8     ... of a principal
//	r (b e) seq:8             envelope that is redacted, but may not be erased yet
//	t (250 to 255)...         search index and name index (see package node/ledger/index)
//	w workspace 0 1 seq:8     posting list of a workspace
//	s M, s S                  staging's own meta and folded state
//	s r (b e) seq:8           staged redaction
//	s (i k o p w)...          the same tables, of staged entries
//
// The digest of an event key is keyed BLAKE3, the first 16 bytes; the key is
// random for each directory, so that no submitter can search for two events
// that collide. A sealed slot is held against the header that it points at;
// other slots carry the digest's other half.
//
// A posting list row belongs to one Update: its key ends with the first
// sequence of the Update that has the value, and it holds the distances to the
// following ones as uvarints. A batch of 128 events of one kind costs one row.
// A zero byte in a value is escaped as 0 255, so that rows of one value are
// adjacent and values sort by their bytes.
//
// Package node/ledger/index searches, and keeps the search index and the name index. The store tells it about each
// commit, and index.go gives it entries and posting lists. The hashes of erasable names are in its files db/names-*.hashes.
//
// # Reads
//
// A read may need the archive or a peer. A Reader has a context that limits such waits, and hides the payloads that
// are gone. The store's own Record, Header, Scan and proofs do neither (unbounded.go).
//
// # Checks
//
// Open reads a bounded amount: the right edge of the tree, and the slots and postings
// of the last 16 entries. After a crash, it also reads about 50,000 headers for their keys.
// Verification of a stopped node's directory (Source) reads all
// entries and full tiles, and its caller can look up each entry's key with Find. It then passes over
// the indexes once. No slot or posting may point beyond the head, each index must have one posting per
// entry, the search index must match the headers, and there may be no rows of unknown tables.
//
// Nothing checks whether a posting is under the right value, or the slots of keys without an entry.
// Package fsm checks the folded state.
//
// # Damage
//
// A read that meets a damaged entry is answered from a peer's copy, and the entry is rewritten in the
// background (heal.go). Scrub looks for damage that no read has met. Damage to the database fails the store.
//
// # Compression and the archive
//
// Compress and Archive move closed segments through the tiers, and remove the envelopes that are gone
// (erase.go). Package node/ledger/archive does the work of Archive, and node/ledger/erasuretracker decides when an erasure is done.
// The file ARCHIVE has the archive's location. docs/decisions/0018-tiers.md has the reasons.
//
// # Commit points
//
// Each Commit and Stage appends its entries to the segments, and then applies one atomic batch.
// Neither is synced, since raft's log makes entries durable. The database says how many entries are
// valid, and it never gets ahead of the segments on disk (logs.go). So after a crash, the store is a
// prefix of its batches. Flush, Promote and commits with redactions sync. Readers get a new view
// after its batch is applied, and never look beyond its head.
//
// # Memory
//
// With the default Options, a store takes about 60 MiB under full load: 16 MiB of block cache, up to
// three memtables of 8 MiB, 4 MiB of waiting slots, and some for compaction. The right edge of the
// tree takes at most 64 KiB. The filter of absent keys takes 1.5 to 2.3 bytes per key: at least 1.5 MiB,
// at most 96. Blocks of compressed and archived segments have a cache of 22 MiB. The summaries of the search index
// take 33 kB per million entries.
package ledger
