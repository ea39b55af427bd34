// Package nodeapi defines what a node offers to its API server: the interfaces, and the values that pass through
// them. Package server combines the interfaces into server.Node. The parts of package node implement them, so a part
// doesn't import its caller. The package does no I/O and decides nothing.
//
// All methods are safe for concurrent use. Errors are *api.Error or context errors, except for those of Prover.
package nodeapi
