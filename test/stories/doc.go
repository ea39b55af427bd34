// Package stories has tests that take fixed steps on a cluster of package sim, and see it from outside. Stories that
// need a node's internals are in package node.
package stories
