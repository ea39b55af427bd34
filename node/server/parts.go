package server

import (
	"github.com/exonode/exonode/node/server/internal/deletion"
	"github.com/exonode/exonode/node/server/internal/extracts"
	"github.com/exonode/exonode/node/server/internal/governance"
	"github.com/exonode/exonode/node/server/internal/ingest"
	"github.com/exonode/exonode/node/server/internal/limit"
	"github.com/exonode/exonode/node/server/internal/search"
)

// connectParts creates the parts of the server that have packages of their own. They read entries only through the
// guarded reader. Their other interfaces have no method that returns one.
func (s *service) connectParts() {
	s.search = search.NewService(s.node.Reader, s.cfg.Node)
	s.governance = &governance.Service{
		Reader:   s.node.Reader,
		Node:     s.cfg.Node,
		Monitor:  s.node.monitor,
		Stopping: s.stopping,
		Timeout:  s.cfg.RequestTimeout,
		Checking: make(limit.Turn, 1),
		Trying:   make(limit.Turn, 1),
	}
	s.deletion = &deletion.Service{
		Reader:      s.node.Reader,
		Monitor:     s.node.monitor,
		Acts:        s.cfg.Node,
		ParsePolicy: s.governance.ParsePolicy,
		Forecasting: make(limit.Turn, 2),
		Eraser:      s.cfg.Node,
		History:     s.cfg.Node,
		Confirmer:   s.cfg.Node,
		Lister:      s.cfg.Node,
		Counter:     s.cfg.Node,
		Losses:      s.cfg.Node,
	}
	s.governance.HoldCoverage = s.deletion.CoverageText
	s.extracts = &extracts.Service{
		Reader:     s.node.Reader,
		Tiles:      s.cfg.Node,
		Prover:     s.cfg.Node.ProverFor,
		Timeout:    s.cfg.RequestTimeout,
		Cause:      interrupted,
		Steps:      s.cfg.Node,
		Tallies:    s.cfg.Node,
		Redactions: s.cfg.Node,
	}
	s.ingest = &ingest.Recorder{
		Node:        s.cfg.Node,
		Submitter:   recordSubmitter{s},
		Callers:     partAccess{s.cfg.Access},
		HookMapping: s.hookMapping,
		MaxDelivery: s.maxDelivery(),
		Batches:     make(limit.Turn, 2),
		Log:         s.cfg.Log,
	}
}
