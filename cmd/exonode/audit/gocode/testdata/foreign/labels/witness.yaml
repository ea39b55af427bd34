# Model-labelled by reading, before the first run of the analysis.
module: github.com/transparency-dev/witness
version: v0.0.0-20261210140624-beb422d5c80e
licence: Apache-2.0
packages: [./api, ./client/http, ./config, ./internal/bastion, ./omniwitness, ./persistence/inmemory, ./persistence/sqlite, ./witness]
# It has no record function.
audit: |
  state: [github.com/transparency-dev/witness/persistence/inmemory.Persistence]
changes:
- {at: client/http/witness_client.go:102, gap: true, entry: Witness.Update, why: "a POST request"}
- {at: client/http/witness_client.go:176, gap: true, entry: Witness.SignSubtree, why: "a POST request"}
- {at: omniwitness/distribute.go:131, gap: true, entry: Main, why: "a PUT request"}
- {at: persistence/inmemory/inmemory.go:51, gap: true, entry: Main, why: "memory that is named as state"}
- {at: persistence/inmemory/inmemory.go:97, gap: true, entry: HTTPHandler.AddCheckpoint, why: "memory that is named as state"}
- {at: persistence/sqlite/sql.go:50, either: true, entry: New, why: "it opens a database"}
- {at: persistence/sqlite/sql.go:82, gap: true, entry: New, why: "it creates tables"}
- {at: persistence/sqlite/sql.go:97, gap: true, entry: Main, why: "no record"}
- {at: persistence/sqlite/sql.go:218, gap: true, entry: HTTPHandler.AddCheckpoint, why: "no record"}
- {at: persistence/sqlite/sql.go:221, either: true, entry: HTTPHandler.AddCheckpoint, why: "it completes the change above"}
