# Model-labelled by reading, before the first run of the analysis.
module: github.com/coder/hnsw
version: v0.6.1
licence: CC0-1.0
packages: [.]
# It has no record function.
audit: ""
changes:
- {at: encode.go:281, gap: true, entry: LoadSavedGraph, why: "it creates a missing file"}
- {at: encode.go:304, either: true, entry: SavedGraph.Save, why: "it creates a temporary file"}
- {at: encode.go:311, either: true, entry: SavedGraph.Save, why: "it writes to a temporary file"}
- {at: encode.go:316, either: true, entry: SavedGraph.Save, why: "it writes to a temporary file"}
- {at: encode.go:321, gap: true, entry: SavedGraph.Save, why: "it replaces the graph's file"}
