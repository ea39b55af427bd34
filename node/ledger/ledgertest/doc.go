// Package ledgertest tests stores of a chain, and what uses them: Memory is a
// store in memory that checks what it is given, can fail and can crash; Run is
// the conformance suite that every store passes, Memory included; Builder makes
// chains of valid entries. Tests of other packages import it, products don't.
//
// This package is not meant for use in other programs.
// To run a node in a test, use [github.com/exonode/exonode/client/clienttest].
package ledgertest
