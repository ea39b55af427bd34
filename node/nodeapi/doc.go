// Package nodeapi defines what a node offers to its API server: the interfaces, and the values that pass through
// them. Package server calls the interfaces, and the parts of package node implement them, so a part doesn't import
// its caller. The package does no I/O and decides nothing.
//
// All methods are safe for concurrent use. Errors are *api.Error or context errors, except for those of Prover.
//
// Package server exports these types under aliases, so they are part of the promised Go API: don't remove or change
// a field or a method, and don't add a method to an interface.
package nodeapi
