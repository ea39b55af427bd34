package cli

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/internal/verifier"
)

// OpenNode opens the current chain of one node: the named one, or the first configured address that
// responds. It reads the node's local data, since the caller wants to check that node. That works
// without a leader, but the chain may then lack acknowledged events; see Target.catchUp.
func (a *App) OpenNode(ctx context.Context, node string) (*Target, error) {
	c, err := a.NodeClient(ctx, node)
	if err != nil {
		return nil, err
	}
	s, err := c.Status(ctx)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	if err := readsAll(ctx, c); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	r, err := c.At(client.Stale).On(s.Address)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	h, err := r.Head(ctx)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &Target{Name: s.Address + " (node " + s.NodeID + ")", Chain: chainUpTo(r, h), Close: func() { c.Close() }}, nil
}

// catchUpTimeout is how long a node may take to get the newest entries. It is short, since operators also
// check nodes of a cluster that is down.
const catchUpTimeout = 3 * time.Second

// catchUp extends a node's chain to every event that was acknowledged to anyone. A follower gets an event only
// after the leader has acknowledged it.
func (t *Target) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	r := t.Source.(NodeSource).Reader
	h, err := r.At(client.Linearizable).Head(ctx)
	if err == nil {
		t.Chain = chainUpTo(r, h)
	}
	return err
}

func chainUpTo(r client.Reader, h client.Head) verifier.Chain {
	head := headOf(h)
	return verifier.Chain{Source: NodeSource{r, h.Size}, Head: &head, Root: &h.Root}
}

// readsAll returns an error if the caller may not read every entry. A chain with gaps can't be
// verified, and must not look damaged.
func readsAll(ctx context.Context, c *client.Client) error {
	me, err := c.WhoAmI(ctx)
	if api.CodeOf(err) == api.Unimplemented {
		return nil // an older node, which has no access control
	}
	if err != nil {
		return err
	}
	return mayReadAll(me)
}

func mayReadAll(me client.Identity) error {
	if len(me.Suspensions) > 0 {
		s := me.Suspensions[0]
		from, until := "everything", ""
		if s.Scope != "" {
			from = s.Scope
		}
		if !s.Until.IsZero() {
			until = " until " + s.Until.Format(time.RFC3339)
		}
		return &api.Error{
			Code: api.Unauthorized, Message: fmt.Sprintf("%s is suspended from %s%s, and verification needs every entry", me.Name, from, until),
			Hint: "ask a judge to lift the suspension: `exonode principal restore`",
		}
	}
	if me.Open || slices.ContainsFunc(me.Grants, func(g client.Grant) bool { return g.Role == string(gates.Auditor) && g.Scope == "" }) {
		return nil
	}
	return &api.Error{
		Code: api.Unauthorized, Message: me.Name + " may not read all entries, which verification requires",
		Hint: "use a principal with the role auditor, without a scope",
	}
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

func headOf(h client.Head) chain.Head { return chain.Head{Size: h.Size, Hash: h.Hash, Time: h.Time} }

// NodeSource is a chain.Source for verifying one node's chain, up to a given size. It streams the
// entries' exact bytes.
type NodeSource struct {
	Reader client.Reader
	End    uint64 // the number of entries to read
}

var _ chain.Growing = NodeSource{}

// Size implements chain.Source.
func (s NodeSource) Size() uint64 { return s.End }

// Grow implements chain.Growing.
func (s NodeSource) Grow(ctx context.Context) (chain.Head, chain.Hash, error) {
	h, err := s.Reader.Head(ctx)
	return headOf(h), h.Root, err
}

// Records implements chain.Source. It ends if the node omits an entry: the caller may have lost the
// right to read it.
func (s NodeSource) Records(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		if from >= to {
			return
		}
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		next := from
		query := client.WatchQuery{From: from, Progress: func(reached uint64) {
			if reached > next {
				cancel(hidden(next))
			}
		}}
		for e, err := range s.Reader.Watch(ctx, query) {
			// The client verifies entries, too. If it refuses one, that is
			// the chain's fault, not the connection's.
			var bad *client.VerifyError
			if errors.As(err, &bad) {
				err = &chain.BadEntryError{Sequence: bad.Sequence, Part: chain.PartRecord, Err: errors.New(bad.Problem)}
			} else if err == nil && e.Sequence != next {
				err = hidden(next)
			}
			next = e.Sequence + 1
			if !yield(e.Record, err) || err != nil || next >= to {
				return
			}
		}
	}
}

func hidden(sequence uint64) error {
	return &api.Error{
		Code: api.Unauthorized, Message: fmt.Sprintf("you may not read entry %d, so verification cannot continue", sequence),
		Hint: "verification requires the auditor role, without a scope or suspension: check yours with `exonode principal show`",
	}
}
