package pipeline

import (
	"fmt"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/fsm"
)

// CheckFloor returns an error with api.NotReady while the applied chain is below Config.RulesFloor. Callers' events and
// acts fail with the same error. The nodes' own events pass, since one of them raises the version.
func (p *Pipeline) CheckFloor() error {
	if err := p.floorError(p.cfg.View()); err != nil {
		return err
	}
	return nil
}

// floorError is CheckFloor for a view. A node without a chain doesn't know the version, and leaves the check to the leader.
func (p *Pipeline) floorError(view *fsm.View) *api.Error {
	if view.Rules() >= p.cfg.RulesFloor || view.Genesis() == nil {
		return nil
	}
	return &api.Error{
		Code:             api.NotReady,
		Message:          fmt.Sprintf("the node accepts no events until the rules version has risen from %d to %d", view.Rules(), p.cfg.RulesFloor),
		Hint:             "retry, or use another node; if it persists, follow `exonode status`",
		RetryAfterMillis: 500,
	}
}

// isNodesOwn reports whether a node wrote the event in its own name.
func (it *item) isNodesOwn() bool {
	return it.internal && strings.HasPrefix(it.proposal.Principal, fsm.NodePrincipal(""))
}
