// Package datadir owns a node's data directory. It locks, checks, repairs and opens the directory, and scrubs it while the
// node runs. It also restores a directory from a backup, and recovers one after a loss of quorum.
//
// A node starts with Lock, Repair, OpenOutbox, OpenStores and OpenState, in that order.
//
// The package has no network code, and imports transport only for keys and incarnations. Package node calls it.
package datadir
