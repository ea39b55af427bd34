// Package server serves the API of a node on one port: RPCs over gRPC, gRPC-Web, Connect and HTTP/JSON, CloudEvents
// over HTTP, plain JSON reads, health and metrics. It converts requests and responses. All decisions about events
// belong to the node, which it calls through the interface Node. Searches, erasures, holds, extracts and intake have
// packages below internal, which parts.go connects.
package server

import "github.com/exonode/exonode/node/nodeapi"

// Node is the part of a node that the server uses. All methods are safe for concurrent use. Errors are *api.Error or
// context errors, except for those of Prover.
type Node interface {
	nodeapi.Writer
	nodeapi.Reader
	nodeapi.Prover
	nodeapi.Operator
	nodeapi.Acts
	nodeapi.Tiles
	nodeapi.Checkpoints
	nodeapi.Witness
	nodeapi.Tokens
}
