//go:build !linux

package nodes

// RelaxTimers has no effect: only Linux has timer slack.
func RelaxTimers() {}
