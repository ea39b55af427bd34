// Package limits measures the upper limits of a machine, to compare a cluster's rates with: how
// often its disk can sync, how fast loopback is, and what raft alone achieves. It knows nothing about
// Exonode. Package bench calls it.
package limits
