// Package chain implements the ledger format: entries with header and envelope, the hash chain over
// the headers, the RFC 6962 Merkle tree over the same headers with its proofs, the creation of
// entries, and verification. docs/FORMAT.md is the normative description.
//
// The package is pure. It does no I/O except through a caller's reader, and uses no clock and no
// randomness. The only goroutines are those of [Verify], which end before it returns. It compiles
// to WebAssembly.
//
// Other packages import this one; it imports nothing outside chain. It must not know the meaning of
// event kinds, except for those that verification needs (see source.go), and it must not evaluate
// gates.
//
// Creating entries ([Seal] and the encoders) and verifying them ([Verify] and the decoders) share
// only the hash functions and the field rules.
package chain
