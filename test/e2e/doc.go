// Package e2e tests clusters of real node processes on loopback: they are
// killed, stopped, paused, restarted and fed with nonsense, and every event that
// was acknowledged is in the chain exactly once afterwards, on every node.
//
// `.ci/nightly e2e` runs the tests that state no other level.
package e2e
