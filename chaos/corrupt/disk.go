package corrupt

import "github.com/cockroachdb/pebble/v2/vfs"

// Disk is the operating system's file system, for callers that must not import Pebble.
var Disk = vfs.Default
