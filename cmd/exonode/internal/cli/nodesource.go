package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/livechain"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
)

// OpenNode opens the current chain of one node: the named one, or the first configured address that
// responds. It reads the node's local data, since the caller wants to check that node. That works
// without a leader, but the chain may then lack acknowledged events; OpenTarget gets them.
func (a *App) OpenNode(ctx context.Context, node string) (*Target, error) {
	c, err := a.NodeClient(ctx, node)
	if err != nil {
		return nil, err
	}
	s, err := c.Status(ctx)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	a.rules = s.Rules
	if err := livechain.ReadsAll(ctx, c); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	r, err := c.On(s.Address)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	local, err := livechain.Local(ctx, r)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &Target{Name: s.Address + " (node " + s.NodeID + ")", Chain: local, Close: func() { c.Close() }}, nil
}

// explainRules replaces the error about a bad entry if the chain follows later rules than this build knows. Those rules
// may allow the entry.
func (a *App) explainRules(err error) error {
	bad, isBad := errors.AsType[*chain.BadEntryError](err)
	if !isBad {
		return err
	}
	if errors.Is(bad.Err, gates.ErrNewerRules) {
		return verifier.TooOld(bad.Sequence)
	}
	if unsupported := gates.Supported(a.rules); unsupported != nil {
		return fmt.Errorf("can't verify entry %d: %w", bad.Sequence, unsupported)
	}
	return err
}

// NodeClient returns a client of the named node, or of the configured addresses if node is "".
func (a *App) NodeClient(ctx context.Context, node string) (*client.Client, error) {
	c, err := a.Connect(ctx)
	if err != nil || node == "" {
		return c, err
	}
	of, _, err := a.ReachNode(ctx, c, node)
	return of, errors.Join(err, c.Close())
}
