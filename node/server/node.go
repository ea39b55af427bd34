// Package server serves the API of a node on one port: RPCs over gRPC, gRPC-Web, Connect and HTTP/JSON, CloudEvents
// over HTTP, plain JSON reads, health and metrics. It converts requests and responses. All decisions about events
// belong to the node, which it calls through the interface Node. Searches, governance, erasures, holds, extracts and
// intake have packages below internal, which parts.go connects.
package server

import "github.com/exonode/exonode/node/nodeapi"

// Node is everything that the server needs from a node. All methods are safe for concurrent use. Errors are *api.Error or
// context errors, except for those of a nodeapi.Prover.
//
// If the server needs something new, add it here. The server never probes a node with a type assertion, since a changed
// signature would then turn a feature off in silence. TestServerNeverProbesItsNode in test/arch enforces this.
type Node interface {
	// Writes and acts.
	nodeapi.Writer
	nodeapi.Acts
	nodeapi.Calls
	nodeapi.UserInfoSignIn

	// Reads and searches.
	nodeapi.Reader
	nodeapi.Searcher
	nodeapi.Prefetcher
	nodeapi.EventCounter
	nodeapi.NameIndex
	nodeapi.Outliner

	// Proofs and checkpoints.
	nodeapi.ContextProver
	nodeapi.Tiles
	nodeapi.Tallies
	nodeapi.Checkpoints
	nodeapi.KeySteps
	nodeapi.Witness

	// Erasures, holds and losses.
	nodeapi.Erasures
	nodeapi.ErasureHistory
	nodeapi.ErasureConfirmer
	nodeapi.Redactions
	nodeapi.ListedHolds
	nodeapi.Losses

	// The cluster and its upkeep.
	nodeapi.Operator
	nodeapi.Promoter
	nodeapi.Refiller
	nodeapi.BackupAdviser
	nodeapi.HookSecrets
	nodeapi.Tokens
	nodeapi.Upkeeper
}
