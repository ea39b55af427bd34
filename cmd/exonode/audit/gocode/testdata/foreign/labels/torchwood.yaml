# Model-labelled by reading, before the first run of the analysis.
module: filippo.io/torchwood
version: v0.9.0
licence: BSD-3-Clause
packages: [./cmd/age-keyserver, ./cmd/litewitness, ./cmd/spicy, ./cmd/witnessctl, ./internal/witness, ./prefix, ./prefix/prefixsqlite]
# The key server's record is its transparency log.
audit: |
  witness: [(*github.com/transparency-dev/tessera.PublicationAwaiter).Await]
  changes:
  - call: zombiezen.com/go/sqlite/sqlitex.Execute
  - call: zombiezen.com/go/sqlite/sqlitex.ExecScript
  - call: zombiezen.com/go/sqlite/sqlitex.ExecuteFS
  - call: zombiezen.com/go/sqlite/sqlitex.ExecuteTransientFS
changes:
- {at: cmd/age-keyserver/main.go:110, either: true, entry: main, why: "it opens the record's own storage"}
- {at: cmd/age-keyserver/main.go:139, either: true, entry: main, why: "it opens the record's own storage"}
- {at: cmd/age-keyserver/main.go:166, either: true, entry: main, why: "it opens a database"}
- {at: cmd/age-keyserver/main.go:169, gap: true, entry: main, why: "it creates tables"}
- {at: cmd/age-keyserver/main.go:411, gap: false, entry: Server.handleSetKey, why: "it is the record"}
- {at: cmd/age-keyserver/main.go:616, gap: false, entry: Server.handleSetKey, why: "the log's entry comes first"}
- {at: cmd/age-keyserver/main.go:633, gap: true, entry: Server.handleSetKey, why: "deleting a key adds nothing to the log"}
- {at: cmd/age-keyserver/main.go:671, gap: false, entry: Server.handleSetKey, why: "without the log's entry, the request fails"}
- {at: cmd/age-keyserver/main.go:694, gap: true, entry: Server.handleLogin, why: "a POST request to another system"}
- {at: cmd/age-keyserver/main.go:722, gap: true, entry: Server.handleLogin, why: "it writes a file"}
- {at: cmd/age-keyserver/main.go:757, gap: true, entry: Server.handleLogin, why: "it sends a message"}
- {at: cmd/spicy/spicy.go:124, gap: true, entry: main, why: "no record"}
- {at: cmd/spicy/spicy.go:127, gap: true, entry: main, why: "no record"}
- {at: cmd/spicy/spicy.go:130, gap: true, entry: main, why: "no record"}
- {at: cmd/spicy/spicy.go:238, gap: true, entry: main, why: "no record"}
- {at: cmd/spicy/spicy.go:262, gap: true, entry: main, why: "no record"}
- {at: cmd/spicy/spicy.go:265, gap: true, entry: main, why: "no record"}
- {at: cmd/spicy/spicy.go:281, gap: true, entry: main, why: "no record"}
- {at: cmd/witnessctl/witnessctl.go:314, gap: true, entry: main, why: "some callers' statements write"}
- {at: internal/witness/witness.go:39, either: true, entry: main, why: "it opens a database"}
- {at: internal/witness/witness.go:44, gap: true, entry: main, why: "it creates tables"}
- {at: internal/witness/witness.go:383, gap: true, entry: Witness.serveAddCheckpoint, why: "one caller's statement writes"}
- {at: prefix/prefixsqlite/sqlite.go:22, either: true, entry: NewSQLiteStorage, why: "it opens a database"}
- {at: prefix/prefixsqlite/sqlite.go:67, gap: true, entry: NewSQLiteStorage, why: "it creates a table"}
- {at: prefix/prefixsqlite/sqlite.go:184, gap: true, entry: Tree.Insert, why: "no record"}
