# Where the analysis differs from the labels: gaps that it missed, and false alarms.
filippo.io/torchwood:
  # The statements are in embedded files, which the analysis doesn't read.
  prefix/prefixsqlite/sqlite.go:89: false alarm
  prefix/prefixsqlite/sqlite.go:117: false alarm
github.com/coder/hnsw: {}
github.com/hashicorp/raft-boltdb/v2:
  # These undo a change on a failing path. The labels leave them out.
  bolt_store.go:345: false alarm
  bolt_store.go:361: false alarm
  bolt_store.go:369: false alarm
github.com/hashicorp/raft-wal:
  # A function of a library that the analysis doesn't know.
  fs/fs.go:63: missed
  # Only the values show that a new database leads to a record.
  metadb/metadb.go:96: false alarm
  metadb/metadb.go:112: false alarm
  metadb/metadb.go:116: false alarm
  metadb/metadb.go:131: false alarm
github.com/prometheus/client_golang: {}
github.com/rogpeppe/go-internal:
  # Temporary files that the same function removes or renames aren't state, by the tool's rules.
  renameio/renameio.go:37: missed
  # These undo a change on a failing path. The labels leave them out.
  cache/cache.go:519: false alarm
  cache/cache.go:525: false alarm
  cache/cache.go:533: false alarm
  cache/cache.go:539: false alarm
  cache/cache.go:545: false alarm
  cache/cache.go:552: false alarm
  cmd/txtar-addmod/addmod.go:59: false alarm
  lockedfile/lockedfile.go:154: false alarm
  lockedfile/lockedfile.go:163: false alarm
  lockedfile/lockedfile.go:164: false alarm
  # Changes in files for other systems, which the labels leave out.
  lockedfile/lockedfile_plan9.go:61: false alarm
  lockedfile/lockedfile_plan9.go:72: false alarm
  robustio/robustio_flaky.go:67: false alarm
  robustio/robustio_flaky.go:88: false alarm
github.com/transparency-dev/tessera:
  # These undo a change on a failing path. The labels leave them out.
  storage/posix/file_ops.go:159: false alarm
  storage/posix/file_ops.go:202: false alarm
github.com/transparency-dev/witness: {}
