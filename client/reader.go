package client

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
)

// Reader reads the chain at one consistency level, from any of the client's addresses or from a
// single one. It is safe for concurrent use.
//
// Reads are retried at other addresses until their context ends. If it has no deadline, they are
// retried for Config.RetryFor.
type Reader struct {
	c     *Client
	level Consistency
	only  *endpoint // nil: any endpoint
	// witnessed makes checkpoints wait for outside witnesses.
	witnessed bool
	partial   *func()                 // see OnPartial
	notice    *func(string)           // see OnNotice
	doubts    *func(uint64, []string) // see OnDoubts
	outage    *outage                 // see OnOutage
}

// Witnessed returns a reader whose checkpoints and receipts wait until a quorum of outside
// witnesses has cosigned, too.
func (r Reader) Witnessed() Reader {
	r.witnessed = true
	return r
}

// At returns a reader with another consistency level.
func (r Reader) At(level Consistency) Reader {
	r.level = level
	return r
}

// On returns a reader for a single node, without failover. The address must be one of
// Config.Addresses.
func (r Reader) On(address string) (Reader, error) {
	ep, err := r.c.endpointAt(address)
	if err != nil {
		return Reader{}, err
	}
	r.only = ep
	return r, nil
}

// consistency returns the level for a request.
func (r Reader) consistency() *exonodev1.Consistency {
	switch size := r.c.seen.Load(); {
	case r.level == Linearizable:
		return &exonodev1.Consistency{Level: exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_LINEARIZABLE}
	case r.level == Session && size > 0: // if nothing was seen yet, anything is fresh enough
		return &exonodev1.Consistency{Level: exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_SESSION, Sequence: size - 1}
	}
	return &exonodev1.Consistency{Level: exonodev1.ConsistencyLevel_CONSISTENCY_LEVEL_STALE}
}

// Get returns the entry with a sequence. If the chain is shorter, the error is an [*api.Error] with
// the code api.NotFound.
func (r Reader) Get(ctx context.Context, sequence uint64) (Entry, error) {
	req := &exonodev1.GetRequest{Sequence: sequence, Consistency: r.consistency(), Form: exonodev1.EntryForm_ENTRY_FORM_RAW}
	return fetch(ctx, r, (*services).Get, req, func(res *exonodev1.GetResponse, address string) (Entry, error) {
		return r.entry(res.GetEntry(), sequence, address)
	})
}

// entry verifies an entry from a node and checks its sequence.
func (r Reader) entry(m *exonodev1.Entry, sequence uint64, address string) (Entry, error) {
	e, err := checkEntry(m, address)
	if err != nil {
		return Entry{}, err
	}
	if e.Sequence != sequence {
		return Entry{}, &VerifyError{address, sequence, fmt.Sprintf("the node returned entry %d", e.Sequence)}
	}
	r.c.observe(e.Sequence + 1)
	return e, nil
}

// Lookup returns the outcome of an event. An empty Workspace or Source in the key is taken from
// Config.
func (r Reader) Lookup(ctx context.Context, key chain.Key) (Lookup, error) {
	key.Workspace = cmp.Or(key.Workspace, r.c.cfg.Workspace)
	key.Source = cmp.Or(key.Source, r.c.cfg.Source)
	req := &exonodev1.LookupRequest{
		Workspace: key.Workspace, Source: key.Source, Id: key.ID, Consistency: r.consistency(), Form: exonodev1.EntryForm_ENTRY_FORM_RAW,
	}
	l, err := fetch(ctx, r, (*services).Lookup, req, func(res *exonodev1.LookupResponse, address string) (Lookup, error) {
		l := Lookup{State: LookupState(res.GetState())}
		if l.State > Closed {
			return l, fmt.Errorf("%s returned the unknown state %d; use a newer client", address, l.State)
		}
		m := res.GetEntry()
		if m == nil {
			if l.State != Unknown {
				return l, &VerifyError{address, 0, "the lookup returned the state " + l.State.String() + " without an entry"}
			}
			return l, nil
		}
		e, err := checkEntry(m, address)
		if err != nil {
			return l, err
		}
		h := &e.Header
		if l.State == Sealed && (h.Source != key.Source || h.ID != key.ID || key.Workspace != "" && h.Workspace != key.Workspace) {
			return l, &VerifyError{address, e.Sequence, fmt.Sprintf("the node returned event %q from source %q, which was not requested", h.ID, h.Source)}
		}
		l.Entry = &e
		r.c.observe(e.Sequence + 1)
		return l, nil
	})
	if api.CodeOf(err) == api.NotFound {
		return Lookup{}, nil
	}
	return l, err
}

// Head returns the sequence and hash of the newest entry and the Merkle root, as reported by a
// node. Use Verifier.VerifyHead to check them against earlier heads.
func (r Reader) Head(ctx context.Context) (Head, error) {
	h, _, err := r.headFrom(ctx)
	return h, err
}

// headFrom is Head, but also returns the node that answered.
func (r Reader) headFrom(ctx context.Context) (Head, *endpoint, error) {
	var from *endpoint
	h, err := try(ctx, r, repeatable, func(ctx context.Context, ep *endpoint) (Head, error) {
		from = ep
		res, err := ep.rpc().Head(ctx, &exonodev1.HeadRequest{Consistency: r.consistency()})
		if err != nil {
			return Head{}, err
		}
		h, err := fromHead(res.GetHead())
		if err != nil {
			return h, &VerifyError{ep.address, h.Size, err.Error()}
		}
		r.c.observe(h.Size)
		return h, nil
	})
	return h, from, err
}

// Proof is an RFC 6962 proof, with the hashes in the order of the RFC.
type Proof struct {
	// For an inclusion proof, From is the entry's sequence and Size the tree's size. For a
	// consistency proof, From is the size of the smaller tree, and Size that of the larger one.
	From, Size uint64
	// FromRoot is the root of the smaller tree. It is zero in an inclusion proof.
	FromRoot chain.Hash
	Root     chain.Hash
	Hashes   []chain.Hash
}

// InclusionProof returns a proof that an entry is in the tree with a size. If size is 0, it uses
// the newest tree. Verify the proof with chain.VerifyInclusion and a root that you trust:
// InclusionProof doesn't.
func (r Reader) InclusionProof(ctx context.Context, sequence, size uint64) (Proof, error) {
	req := &exonodev1.GetInclusionProofRequest{Sequence: sequence, TreeSize: size, Consistency: r.consistency()}
	return fetch(ctx, r, (*services).GetInclusionProof, req, func(res *exonodev1.GetInclusionProofResponse, address string) (Proof, error) {
		p := Proof{From: res.GetSequence(), Size: res.GetTreeSize()}
		if p.From != sequence || size != 0 && p.Size != size {
			return p, &VerifyError{address, sequence, fmt.Sprintf("the proof is for entry %d in a tree of size %d", p.From, p.Size)}
		}
		err := setHash(&p.Root, res.GetRoot(), "a proof's root")
		if err := cmp.Or(err, p.setHashes(res.GetHashes())); err != nil {
			return p, &VerifyError{address, sequence, err.Error()}
		}
		return p, nil
	})
}

// ConsistencyProof returns a proof that the tree of size from is a prefix of the tree of size to.
// If to is 0, it uses the newest tree. Verify the proof with chain.VerifyConsistency:
// ConsistencyProof doesn't.
func (r Reader) ConsistencyProof(ctx context.Context, from, to uint64) (Proof, error) {
	req := &exonodev1.GetConsistencyProofRequest{SizeFrom: from, SizeTo: to, Consistency: r.consistency()}
	return fetch(ctx, r, (*services).GetConsistencyProof, req, func(res *exonodev1.GetConsistencyProofResponse, address string) (Proof, error) {
		p := Proof{From: res.GetSizeFrom(), Size: res.GetSizeTo()}
		if p.From != from || to != 0 && p.Size != to {
			return p, &VerifyError{address, from, fmt.Sprintf("the proof is for trees of size %d and %d", p.From, p.Size)}
		}
		err := errors.Join(setHash(&p.FromRoot, res.GetRootFrom(), "a proof's smaller root"), setHash(&p.Root, res.GetRootTo(), "a proof's larger root"))
		if err := cmp.Or(err, p.setHashes(res.GetHashes())); err != nil {
			return p, &VerifyError{address, from, err.Error()}
		}
		return p, nil
	})
}

func (p *Proof) setHashes(hashes [][]byte) error {
	p.Hashes = make([]chain.Hash, len(hashes))
	for i, b := range hashes {
		if err := setHash(&p.Hashes[i], b, "a proof's step"); err != nil {
			return err
		}
	}
	return nil
}

// Status returns a node's view of itself and of the cluster. Use On to choose the node.
func (r Reader) Status(ctx context.Context) (Status, error) {
	s, _, err := r.status(ctx, false)
	return s, err
}

// ClusterStatus is Status, but the node also asks the other members for their state. It may reach
// members that the caller can't.
func (r Reader) ClusterStatus(ctx context.Context) (Status, error) {
	s, _, err := r.status(ctx, true)
	return s, err
}

// ClusterAnswer is ClusterStatus, but also returns the node's raw response. Package api/health
// evaluates a cluster's health from such responses.
func (r Reader) ClusterAnswer(ctx context.Context) (Status, *exonodev1.StatusResponse, error) {
	return r.status(ctx, true)
}

func (r Reader) status(ctx context.Context, ask bool) (s Status, res *exonodev1.StatusResponse, err error) {
	s, err = try(ctx, r, repeatable, func(ctx context.Context, ep *endpoint) (_ Status, err error) {
		res, err = ep.rpc().Status(ctx, &exonodev1.StatusRequest{AskMembers: ask})
		return fromStatus(res, ep.address), err
	})
	return s, res, err
}

// Members returns the cluster's servers, as the node that answers knows them.
func (r Reader) Members(ctx context.Context) ([]Member, error) {
	res, err := invoke(ctx, r, repeatable, (*services).Members, &exonodev1.MembersRequest{})
	return listOf(res.GetMembers(), err, fromMember)
}

// Remove permanently removes a node from the cluster.
func (c *Client) Remove(ctx context.Context, nodeID string) error {
	_, err := invoke(ctx, c.Reader, once, (*services).Remove, &exonodev1.RemoveRequest{NodeId: nodeID})
	return err
}

// RotateLogKey rotates the log's signing key, and returns the new public key.
func (c *Client) RotateLogKey(ctx context.Context) (ed25519.PublicKey, error) {
	res, err := invoke(ctx, c.Reader, once, (*services).RotateLogKey, &exonodev1.RotateLogKeyRequest{})
	return res.GetPublicKey(), err
}

// Transfer transfers leadership to a node. If nodeID is "", the leader chooses the most suitable
// one.
func (c *Client) Transfer(ctx context.Context, nodeID string) error {
	_, err := invoke(ctx, c.Reader, once, (*services).Transfer, &exonodev1.TransferRequest{NodeId: nodeID})
	return err
}

// Promote makes a standby a voter. It is safe to repeat.
func (c *Client) Promote(ctx context.Context, nodeID string) error {
	_, err := invoke(ctx, c.Reader, once, (*services).Promote, &exonodev1.PromoteRequest{NodeId: nodeID})
	return err
}

// Leave removes a node from the cluster and stops it. The address must be that node's own, and one
// of Config.Addresses. Another node that answers there refuses the call.
func (c *Client) Leave(ctx context.Context, address, nodeID string) error {
	r, err := c.On(address)
	if err != nil {
		return err
	}
	_, err = invoke(ctx, r, once, (*services).Leave, &exonodev1.LeaveRequest{NodeId: nodeID})
	return err
}
