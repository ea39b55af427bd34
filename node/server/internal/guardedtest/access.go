package guardedtest

import (
	"context"
	"slices"
	"sync"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/server/internal/guarded"
	"github.com/exonode/exonode/node/server/internal/visibility"
)

// Access is a guarded.Access with one caller. The zero value is that of an open cluster.
type Access struct {
	rights visibility.Rights

	mu    sync.Mutex // guards reads
	reads []uint64
}

// Principal is the name of the caller.
const Principal = "ana"

// With returns the Access of a caller that has some roles in one workspace. "" stands for all workspaces.
func With(workspace string, roles ...gates.Role) *Access {
	var grants []gates.Grant
	for _, role := range roles {
		grants = append(grants, gates.Grant{Principal: Principal, Role: role, Scope: gates.Scope{Workspace: workspace}})
	}
	return &Access{rights: gates.Sketch(new(gates.Policy), catalog.Set{}, grants)}
}

// Reader returns the caller's reader of a node.
func (a *Access) Reader(node guarded.Node) *guarded.Reader { return guarded.NewReader(node, a, nil) }

// Reads returns the sequences of the entries whose reads were reported, in order.
func (a *Access) Reads() []uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.reads)
}

// Caller implements guarded.Access.
func (*Access) Caller(context.Context) nodeapi.Caller { return nodeapi.Caller{Principal: Principal} }

// Rights implements guarded.Access.
func (a *Access) Rights() visibility.Rights { return a.rights }

// Identify implements guarded.Access.
func (*Access) Identify(nodeapi.Secret) (nodeapi.Caller, error) {
	return nodeapi.Caller{Principal: Principal}, nil
}

// Shown implements guarded.Access.
func (a *Access) Shown(_ string, header []byte, _ func(*chain.Header) string) {
	h, err := chain.DecodeHeader(header)
	if err != nil {
		panic(err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reads = append(a.reads, h.Sequence)
}

// Searched implements guarded.Access.
func (*Access) Searched(_, _ string) {}
