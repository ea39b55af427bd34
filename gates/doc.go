// Package gates folds a chain's governance state from its entries, and evaluates whether an event
// may pass its gate. The table in acts.go describes the entries that change the state.
//
// This package is not meant for use in other programs.
// To read or change a policy, use [github.com/exonode/exonode/client].
//
// It is pure: it uses no clock, randomness, floating point, map order or I/O. So every machine gets
// the same state from the same entries, and the same verdict for the same event. The leader calls
// it before it commits an event, voters before they cosign, and verifiers when they replay a chain.
//
// It imports only chain and catalog, and compiles to WebAssembly.
package gates
