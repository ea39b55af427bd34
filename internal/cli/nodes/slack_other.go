//go:build !linux

package nodes

// relaxTimers has no effect: only Linux has timer slack.
func relaxTimers() {}
