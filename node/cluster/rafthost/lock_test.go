package rafthost

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestStopWaitsWhileTimePasses is a crash just after a fence: two calls of Stop overlap, and the first waits for raft.
func TestStopWaitsWhileTimePasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := new(Host)
		host.mu.Lock()
		time.AfterFunc(time.Second, host.mu.Unlock)
		began := time.Now()
		if err := host.Stop(); err != nil || time.Since(began) != time.Second {
			t.Errorf("Stop returned %v after %v", err, time.Since(began))
		}
	})
}
