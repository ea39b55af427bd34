package server

import (
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/deletion"
	"github.com/exonode/exonode/node/server/internal/extracts"
	"github.com/exonode/exonode/node/server/internal/ingest"
	"github.com/exonode/exonode/node/server/internal/limit"
	"github.com/exonode/exonode/node/server/internal/search"
)

// connectParts creates the parts of the server that have packages of their own. They read entries only through the
// guarded reader. Their other interfaces have no method that returns one.
func (s *service) connectParts() {
	s.search = search.NewService(s.node.Reader, optional[nodeapi.NameIndex](s.cfg.Node))
	s.deletion = &deletion.Service{
		Reader:      s.node.Reader,
		Monitor:     s.node.monitor,
		Acts:        s.cfg.Node,
		ParsePolicy: s.parsePolicy,
		Forecasting: make(limit.Turn, 2),
		Eraser:      optional[nodeapi.Erasures](s.cfg.Node),
		History:     optional[nodeapi.ErasureHistory](s.cfg.Node),
		Confirmer:   optional[nodeapi.ErasureConfirmer](s.cfg.Node),
		Copies:      optional[nodeapi.CopyFinder](s.cfg.Node),
		Lister:      optional[nodeapi.ListedHolds](s.cfg.Node),
		Counter:     optional[nodeapi.EventCounter](s.cfg.Node),
		Losses:      optional[nodeapi.Losses](s.cfg.Node),
	}
	s.extracts = &extracts.Service{
		Reader:     s.node.Reader,
		Tiles:      s.cfg.Node,
		Prover:     s.prover,
		Timeout:    s.cfg.RequestTimeout,
		Cause:      interrupted,
		Steps:      optional[nodeapi.KeySteps](s.cfg.Node),
		Tallies:    optional[nodeapi.Tallies](s.cfg.Node),
		Redactions: optional[nodeapi.Redactions](s.cfg.Node),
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

// optional returns a node as an interface that it need not implement, or nil if it doesn't.
func optional[T any](node Node) T {
	part, _ := node.(T)
	return part
}
