//go:build !linux

package main

// relaxTimers has no effect: only Linux has timer slack.
func relaxTimers() {}
