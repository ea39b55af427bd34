// Package e2e tests clusters of real node processes on loopback: they are
// killed, stopped, paused, restarted and fed with nonsense, and every event that
// was acknowledged is in the chain exactly once afterwards, on every node.
//
// Most tests run with `make e2e`; `make e2e-long` runs the long
// ones, which need EXONODE_LONG=1.
package e2e
