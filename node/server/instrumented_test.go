package server_test

import (
	"runtime/debug"
	"slices"
	"testing"
)

// skipIfRacing skips a test that measures memory. The race detector allocates differently, and empties pools at random.
func skipIfRacing(t *testing.T) {
	t.Helper()
	info, ok := debug.ReadBuildInfo()
	if ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("make test runs it, without the race detector")
	}
}
