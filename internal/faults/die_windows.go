package faults

import "os"

// die does not return. Windows has no SIGKILL.
func die() { os.Exit(1) }
