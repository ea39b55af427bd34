# Model-labelled by reading, before the first run of the analysis.
module: github.com/hashicorp/raft-boltdb/v2
version: v2.3.1
licence: MPL-2.0
packages: [.]
# It has no record function.
audit: ""
changes:
- {at: bolt_store.go:82, either: true, entry: New, why: "it opens a database"}
- {at: bolt_store.go:115, gap: true, entry: New, why: "no record"}
- {at: bolt_store.go:118, gap: true, entry: New, why: "no record"}
- {at: bolt_store.go:122, either: true, entry: New, why: "it completes the changes above"}
- {at: bolt_store.go:210, gap: true, entry: BoltStore.StoreLog, why: "no record"}
- {at: bolt_store.go:230, either: true, entry: BoltStore.StoreLog, why: "it completes the change above"}
- {at: bolt_store.go:251, gap: true, entry: BoltStore.DeleteRange, why: "no record"}
- {at: bolt_store.go:256, either: true, entry: BoltStore.DeleteRange, why: "it completes the change above"}
- {at: bolt_store.go:268, gap: true, entry: BoltStore.SetUint64, why: "no record"}
- {at: bolt_store.go:272, either: true, entry: BoltStore.SetUint64, why: "it completes the change above"}
- {at: bolt_store.go:345, gap: false, entry: MigrateToV2, why: "the function fails here"}
- {at: bolt_store.go:357, gap: true, entry: MigrateToV2, why: "no record; the other library's loop calls it"}
- {at: bolt_store.go:361, gap: false, entry: MigrateToV2, why: "the function fails here"}
- {at: bolt_store.go:367, either: true, entry: MigrateToV2, why: "it completes the change above"}
- {at: bolt_store.go:369, gap: false, entry: MigrateToV2, why: "the function fails here"}
