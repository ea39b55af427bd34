//go:build !unix

package datadir

// onOtherDevices is never needed here, since nodes only run on Unix.
func onOtherDevices(_, _ string) bool { return false }
