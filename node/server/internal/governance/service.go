// Package governance serves requests, permits, guarded calls, people and policies. It gets entries from the guarded
// reader, and checks what the caller may learn of the folded state. The node decides and records each act.
package governance

import (
	"context"
	"crypto/x509"
	"time"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/limit"
	"github.com/exonode/exonode/node/server/internal/staleness"
	"github.com/exonode/exonode/node/upkeep/runout"
)

// Service implements the RPCs of GovernanceService, AccessService and PolicyService, and the plain routes of permits, calls
// and policies. Its methods return *api.Error and context errors. It is safe for concurrent use, and its fields' methods
// must be too.
type Service struct {
	Reader *guarded.Reader
	Node   Node
	// Monitor ends calls if the node is stale.
	Monitor *staleness.Monitor
	// HoldCoverage says which entries a hold would cover, as far as the caller may see them.
	HoldCoverage func(context.Context, catalog.ChainHold) string
	// Stopping ends when the server begins to shut down. Waits for approvers, and trials, then end too.
	Stopping context.Context
	// Timeout limits each step of a route that has no deadline of its own.
	Timeout time.Duration
	// Checking admits the callers that check a policy, and Trying those that try one. Each can keep a processor busy.
	Checking, Trying limit.Turn
}

// Node is the part of a node that the service uses. No method returns an entry. Package nodeapi describes them.
type Node interface {
	nodeapi.Calls
	nodeapi.Tokens

	Seal(ctx context.Context, caller nodeapi.Caller, act nodeapi.Act) (nodeapi.Ack, error)
	Decide(ctx context.Context, caller nodeapi.Caller, d nodeapi.Decision) (seq uint64, decided bool, err error)
	Withdraw(ctx context.Context, caller nodeapi.Caller, request uint64, reason string) (uint64, error)
	Veto(ctx context.Context, caller nodeapi.Caller, request uint64, reason string) (seq uint64, confirmed bool, err error)
	Authorize(ctx context.Context, caller nodeapi.Caller, a nodeapi.Authorization) (permit nodeapi.Ack, expires int64, err error)
	DeclareEmergency(ctx context.Context, caller nodeapi.Caller, e nodeapi.Emergency) (seq uint64, review string, err error)
	CloseReview(ctx context.Context, caller nodeapi.Caller, id, verdict, reason string) (uint64, error)
	Amend(ctx context.Context, caller nodeapi.Caller, a nodeapi.Amendment) (uint64, error)
	RevokeExpired(ctx context.Context, caller nodeapi.Caller, id string) (uint64, error)
	NoteCertificate(*x509.Certificate)

	PolicyAt(ctx context.Context, size uint64) (nodeapi.Policy, error)
	Roster(gates.State) runout.Roster
	Grown(size uint64) <-chan struct{}
}

// view returns the node's view, once it has a consistency.
func (s *Service) view(ctx context.Context, c *exonodev1.Consistency) (*fsm.View, error) {
	_, err := s.Reader.AwaitConsistency(ctx, c)
	return s.Reader.View(), err
}
