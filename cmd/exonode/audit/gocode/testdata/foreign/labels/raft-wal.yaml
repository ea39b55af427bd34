# Model-labelled by reading, before the first run of the analysis.
module: github.com/hashicorp/raft-wal
version: v0.4.2
licence: MPL-2.0
packages: [., ./fs, ./metadb, ./metrics, ./segment, ./types]
# The log's journal of its segments is its record.
audit: |
  witness: [(github.com/hashicorp/raft-wal/types.MetaStore).CommitState]
changes:
- {at: fs/fs.go:54, gap: true, entry: Open, why: "a missing tail is created again without a commit"}
- {at: fs/fs.go:63, gap: true, entry: Open, why: "as above; it makes the file longer"}
- {at: fs/fs.go:93, gap: true, entry: Open, why: "files left over after a crash are deleted without a commit"}
- {at: fs/fs.go:114, either: true, entry: Open, why: "it opens an existing file for writing"}
- {at: metadb/metadb.go:54, either: true, entry: Open, why: "it opens an existing database"}
- {at: metadb/metadb.go:96, gap: false, entry: Open, why: "a new database is empty, so Open commits"}
- {at: metadb/metadb.go:101, either: true, entry: Open, why: "it opens a database"}
- {at: metadb/metadb.go:112, gap: false, entry: Open, why: "a new database is empty, so Open commits"}
- {at: metadb/metadb.go:116, gap: false, entry: Open, why: "a new database is empty, so Open commits"}
- {at: metadb/metadb.go:120, either: true, entry: Open, why: "it completes the changes above"}
- {at: metadb/metadb.go:131, gap: false, entry: Open, why: "a new database is empty, so Open commits"}
- {at: metadb/metadb.go:202, gap: false, entry: Open, why: "it is the record"}
- {at: metadb/metadb.go:206, gap: false, entry: Open, why: "it is the record"}
- {at: metadb/metadb.go:250, gap: true, entry: WAL.SetUint64, why: "no commit"}
- {at: metadb/metadb.go:252, gap: true, entry: WAL.SetUint64, why: "no commit"}
- {at: metadb/metadb.go:258, either: true, entry: WAL.SetUint64, why: "it completes the changes above"}
- {at: segment/writer.go:440, gap: true, entry: WAL.StoreLog, why: "appending needs no commit"}
