// Package checkpoints makes a cluster's checkpoints (c2sp.org/tlog-checkpoint).
//
// The leader signs its applied tree with the log's key, and asks the voters to cosign it. Each
// voter checks the tree against its own copy, its own clock and its own evaluation of every
// verdict. It records on disk what it is about to sign, then signs. With the signatures of a
// quorum, a checkpoint is final, and the leader publishes it to all members.
//
// Checkpoints never delay a commit. If a quorum refuses to sign, entries continue to commit, but
// none becomes final. Status then names the voters that refuse, and their reasons.
package checkpoints
