# Model-labelled by reading, before the first run of the analysis.
module: github.com/transparency-dev/tessera
version: v1.0.4
licence: Apache-2.0
packages: [./storage/mysql, ./storage/posix]
# A log's new tree state is its record of new entries and tiles.
audit: |
  witness:
  - (*github.com/transparency-dev/tessera/storage/mysql.Storage).writeTreeState
  - (*github.com/transparency-dev/tessera/storage/posix.Storage).writeTreeState
changes:
- {at: storage/mysql/mysql.go:169, either: true, entry: Storage.Appender, why: "it completes the record"}
- {at: storage/mysql/mysql.go:238, gap: false, entry: Storage.Appender, why: "it is the record"}
- {at: storage/mysql/mysql.go:282, gap: false, entry: Storage.Appender, why: "a new tree state follows"}
- {at: storage/mysql/mysql.go:349, gap: true, entry: MigrationStorage.SetEntryBundle, why: "no new tree state"}
- {at: storage/mysql/mysql.go:399, gap: true, entry: Storage.Appender, why: "publishing a checkpoint changes no tree state"}
- {at: storage/mysql/mysql.go:405, either: true, entry: Storage.Appender, why: "it completes the change above"}
- {at: storage/mysql/mysql.go:455, either: true, entry: Storage.Appender, why: "it completes the record"}
- {at: storage/mysql/mysql.go:757, either: true, entry: MigrationStorage.AwaitIntegration, why: "it completes the record"}
- {at: storage/posix/file_ops.go:96, gap: true, entry: Storage.Appender, why: "publishing a checkpoint changes no tree state"}
- {at: storage/posix/file_ops.go:126, either: true, entry: Storage.Appender, why: "it removes the file that the same call has made"}
- {at: storage/posix/file_ops.go:131, gap: true, entry: Storage.Appender, why: "if only the version file is missing, there is no new tree state"}
- {at: storage/posix/file_ops.go:159, gap: false, entry: Storage.Appender, why: "the function fails here"}
- {at: storage/posix/file_ops.go:165, gap: true, entry: Storage.Appender, why: "publishing a checkpoint changes no tree state"}
- {at: storage/posix/file_ops.go:186, gap: true, entry: Storage.Appender, why: "publishing a checkpoint changes no tree state"}
- {at: storage/posix/file_ops.go:202, gap: false, entry: Storage.Appender, why: "the function fails here"}
- {at: storage/posix/file_ops.go:216, either: true, entry: Storage.Appender, why: "the same call has created the file"}
- {at: storage/posix/files.go:180, gap: true, entry: Storage.Appender, why: "a lock file is created without a new tree state"}
- {at: storage/posix/files.go:849, gap: true, entry: Storage.Appender, why: "collecting garbage changes no tree state"}
