# Model-labelled by reading, before the first run of the analysis.
module: github.com/rogpeppe/go-internal
version: v1.16.0
licence: BSD-3-Clause
packages: [./cache, ./cmd/txtar-addmod, ./cmd/txtar-c, ./cmd/txtar-x, ./lockedfile, ./lockedfile/internal/filelock, ./renameio, ./robustio, ./txtar]
# The build cache's index is its record of files.
audit: |
  witness: [(*github.com/rogpeppe/go-internal/cache.Cache).putIndexEntry]
changes:
- {at: cache/cache.go:60, gap: true, entry: Open, why: "no record"}
- {at: cache/cache.go:308, gap: true, entry: Cache.Get, why: "reading an entry sets its file's time"}
- {at: cache/cache.go:373, gap: true, entry: Cache.Trim, why: "the file's error is ignored, and nothing records it"}
- {at: cache/cache.go:405, gap: false, entry: Cache.Put, why: "it is the record"}
- {at: cache/cache.go:409, gap: false, entry: Cache.Put, why: "it is the record"}
- {at: cache/cache.go:418, gap: false, entry: Cache.Put, why: "it is the record"}
- {at: cache/cache.go:426, gap: false, entry: Cache.Put, why: "it is the record, which fails here"}
- {at: cache/cache.go:429, gap: false, entry: Cache.Put, why: "it is the record"}
- {at: cache/cache.go:501, gap: false, entry: Cache.Put, why: "the index entry follows"}
- {at: cache/cache.go:519, gap: false, entry: Cache.Put, why: "Put fails here"}
- {at: cache/cache.go:524, gap: false, entry: Cache.Put, why: "the index entry follows"}
- {at: cache/cache.go:525, gap: false, entry: Cache.Put, why: "Put fails here"}
- {at: cache/cache.go:533, gap: false, entry: Cache.Put, why: "Put fails here"}
- {at: cache/cache.go:539, gap: false, entry: Cache.Put, why: "Put fails here"}
- {at: cache/cache.go:544, gap: false, entry: Cache.Put, why: "the index entry follows"}
- {at: cache/cache.go:545, gap: false, entry: Cache.Put, why: "Put fails here"}
- {at: cache/cache.go:552, gap: false, entry: Cache.Put, why: "Put fails here"}
- {at: cache/cache.go:555, gap: false, entry: Cache.Put, why: "the index entry follows"}
- {at: cache/default.go:46, gap: true, entry: Default, why: "no record"}
- {at: cache/default.go:51, gap: true, entry: Default, why: "no record"}
- {at: cmd/txtar-addmod/addmod.go:59, gap: false, entry: main, why: "the program fails here"}
- {at: cmd/txtar-addmod/addmod.go:80, gap: true, entry: main, why: "no record"}
- {at: cmd/txtar-addmod/addmod.go:90, gap: true, entry: main, why: "it runs a program"}
- {at: cmd/txtar-addmod/addmod.go:104, gap: true, entry: main, why: "no record"}
- {at: cmd/txtar-addmod/addmod.go:202, gap: true, entry: main, why: "no record; the program ends with os.Exit of a variable"}
- {at: cmd/txtar-addmod/addmod.go:209, gap: true, entry: main, why: "no record; the program ends with os.Exit of a variable"}
- {at: lockedfile/lockedfile.go:117, either: true, entry: Write, why: "the same call has opened the file for writing"}
- {at: lockedfile/lockedfile.go:152, either: true, entry: Transform, why: "the same call has opened the file for writing"}
- {at: lockedfile/lockedfile.go:154, gap: false, entry: Transform, why: "Transform fails here"}
- {at: lockedfile/lockedfile.go:163, gap: false, entry: Transform, why: "Transform fails here"}
- {at: lockedfile/lockedfile.go:164, gap: false, entry: Transform, why: "Transform fails here"}
- {at: lockedfile/lockedfile.go:170, either: true, entry: Transform, why: "the same call has opened the file for writing"}
- {at: lockedfile/lockedfile.go:174, either: true, entry: Transform, why: "the same call has opened the file for writing"}
- {at: lockedfile/lockedfile.go:181, either: true, entry: Transform, why: "the same call has opened the file for writing"}
- {at: lockedfile/lockedfile_filelock.go:22, gap: true, entry: Transform, why: "some callers' flags create or write"}
- {at: lockedfile/lockedfile_filelock.go:39, gap: true, entry: Write, why: "no record"}
- {at: renameio/renameio.go:37, gap: true, entry: WriteFile, why: "no record"}
- {at: renameio/renameio.go:47, gap: false, entry: WriteFile, why: "WriteFile fails here"}
- {at: renameio/renameio.go:51, either: true, entry: WriteFile, why: "the same call has created the file"}
- {at: renameio/renameio.go:63, gap: true, entry: WriteFile, why: "no record"}
- {at: robustio/robustio_other.go:14, gap: true, entry: Rename, why: "no record"}
- {at: robustio/robustio_other.go:22, gap: true, entry: RemoveAll, why: "no record"}
- {at: txtar/archive.go:201, gap: true, entry: main, why: "no record"}
- {at: txtar/archive.go:205, gap: true, entry: main, why: "no record"}
- {at: txtar/archive.go:210, either: true, entry: main, why: "the same call has opened the file"}
