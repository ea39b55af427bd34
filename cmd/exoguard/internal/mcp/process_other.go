//go:build unix && !linux

package mcp

import "os/exec"

// prepare does nothing. If the guard is killed, the server sees the end of its input.
func prepare(*exec.Cmd) error { return nil }
