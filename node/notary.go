package node

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/acts"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/checkpoints/signing"
	"github.com/exonode/exonode/node/checkpoints/sweeproots"
	"github.com/exonode/exonode/node/checkpoints/tallies"
	"github.com/exonode/exonode/node/cluster/members"
	"github.com/exonode/exonode/node/datadir"
	"github.com/exonode/exonode/node/ledger"
	"github.com/exonode/exonode/node/ledger/seek"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/node/nodeapi"
	"github.com/exonode/exonode/node/reads"
	"github.com/exonode/exonode/transport"
)

// notary connects package checkpoints to the node. It implements nodeapi.Checkpoints and nodeapi.Witness, and
// rotates the log's key.
type notary struct {
	*process
	store       *storage
	acts        *acts.Acts
	counter     *tallies.Counter
	sweepRoots  *sweeproots.Builder
	checkpoints *checkpoints.Service
	witness     *signing.Witness // nil if this node is no witness of other logs
	// rotating allows one rotation of the log's key at a time: each one starts from the key
	// that the previous one introduced.
	rotating sync.Mutex
	// rotateAtLeader is rotateAndConfirm, on whichever node leads.
	rotateAtLeader acts.Operation[struct{}, []byte]
}

// open opens the service that signs and cosigns checkpoints, and serves its calls from other members.
func (n *notary) open(trans *transport.Transport, members *members.Set, leads func() bool) (err error) {
	// The signers have no deadline. The roots that they need are almost always those of recent entries.
	tree := ledgerTree{n.store.read(context.Background()), n.store.ledger.Meta}
	n.checkpoints, err = checkpoints.Open(checkpoints.Config{
		Identity: n.store.dir.Identity,
		Chain:    n.cfg.Cluster.Genesis.ChainID,
		Adopt: func(next *transport.Identity) error {
			if err := n.store.dir.SaveIdentity(next); err != nil {
				return err
			}
			return trans.SetIdentity(next)
		},
		Keys:              n.store.dir.Path(datadir.KeysDir),
		Signed:            n.store.dir.Path(datadir.SignedDir),
		FS:                n.store.dir.SigningFiles(),
		DeleteEarlierKeys: n.store.dir.DeleteKeysAside,
		MLDSA:             n.cfg.Checkpoints.MLDSA,
		Interval:          n.cfg.Checkpoints.Interval,
		Ledger: checkpoints.Ledger{
			View:        n.store.view,
			Tree:        tree,
			Grown:       n.store.growth.Beyond,
			Await:       n.store.growth.Await,
			Consistency: tree.ConsistencyProof,
			Prefix:      n.prefix,
			Records: func(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
				// The replay may be behind the sweeps. It must pass what a lost history has erased, since the sweep that
				// settles those payloads needs a final checkpoint.
				return reads.RecordsOrHeaders(ctx, n.store.read(segments.AllowErased(ctx)).Stored(), seek.Query{From: from, To: to})
			},
			Find:           n.find,
			Recent:         n.store.recent.since,
			RecordedFrom:   n.recorded,
			Damaged:        ledger.IsEntryDamage,
			TallyRoot:      n.counter.Root,
			CheckSweepRoot: n.sweepRoots.Check,
		},
		Cluster: checkpoints.Cluster{
			Leading: leads,
			Leader:  members.Leader,
			Members: members.Others,
			Voter:   members.Voter,
			Standby: members.Standby,
			Call:    peerCaller{trans}.call,
		},
		Witnesses:      n.cfg.Checkpoints.Witnesses,
		RenewWitnesses: n.cfg.Checkpoints.RenewWitnesses,
		Write:          n.journal.Write,
		Forked:         n.store.dir.Forked,
		Now:            n.faults.Now,
		Faults:         n.faults,
		Log:            n.log,
	})
	if err != nil {
		return err
	}
	n.rotateAtLeader = acts.AtLeader(n.acts, "rotate-log-key", n.rotateAndConfirm)
	for method, serve := range n.checkpoints.Handlers() {
		trans.Handle(transport.ClassCall, method, func(ctx context.Context, from transport.Peer, request []byte) ([]byte, error) {
			b, err := serve(ctx, from.NodeID, request)
			if err != nil && !errors.As(err, new(*transport.RemoteError)) {
				err = &transport.RemoteError{Code: transport.CodeRefused, Message: err.Error()}
			}
			return b, err
		})
	}
	return n.openWitness()
}

// prefix implements checkpoints.Ledger.Prefix.
func (n *notary) prefix(ctx context.Context, size, of uint64) (root chain.Hash, proof []chain.Hash, err error) {
	tree := n.store.read(ctx)
	if proof, err = tree.ConsistencyProof(size, of); err != nil {
		return root, nil, err
	}
	root, err = tree.RootAt(size)
	return root, proof, err
}

// recorded implements checkpoints.Ledger.RecordedFrom. It ends at a damaged entry, which must not prevent the
// start: only a running node can fetch it.
func (n *notary) recorded(from uint64) iter.Seq2[chain.Record, error] {
	return func(yield func(chain.Record, error) bool) {
		filter := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainCheckpoint}
		size := n.store.ledger.Meta().Head.Size
		for r, err := range n.store.read(context.Background()).Scan(filter, min(from, size), size, true) {
			if ledger.IsEntryDamage(err) || !yield(r, err) {
				return
			}
		}
	}
}

// Checkpoint implements nodeapi.Checkpoints.
func (n *notary) Checkpoint(context.Context) ([]byte, error) {
	if f := n.checkpoints.Final(); f != nil {
		return f.Bytes, nil
	}
	return nil, nil
}

// openWitness makes this node a witness of the configured logs, with its own key and signing
// history.
func (n *notary) openWitness() error {
	cfg := &n.cfg.Checkpoints
	if len(cfg.WitnessLogs) == 0 {
		return nil
	}
	memory, err := signing.OpenMemory(n.store.dir.Path(datadir.WitnessHistoryFile), n.store.dir.SigningFiles())
	if errors.Is(err, signing.ErrDamaged) {
		return fmt.Errorf("%w; move only that file away and restart the node: the witness then creates a new key and logs it", err)
	}
	if err != nil {
		return err
	}
	path := n.store.dir.Path(datadir.WitnessKeyFile)
	forgot, err := memory.Begin(path)
	if err != nil {
		return err
	}
	key, err := signing.Ed25519Key(path, n.store.dir.SigningFiles())
	if err != nil {
		return err
	}
	if forgot {
		n.log.Error("signing history is missing; created a new witness key: send it to the operators of the logs that this node cosigns")
	}
	signer, err := checkpoint.NewCosigner(cmp.Or(cfg.WitnessName, "exonode/witness/"+n.id), key)
	if err != nil {
		return err
	}
	if n.witness, err = signing.NewWitness(memory, cfg.WitnessLogs, n.faults.Now, signer); err != nil {
		return err
	}
	public := signer.Key()
	n.log.Info("witness", "logs", len(cfg.WitnessLogs), "key", public.String(), "path", "/witness/")
	return nil
}

// AddCheckpoint implements nodeapi.Witness.
func (n *notary) AddCheckpoint(body []byte) (nodeapi.WitnessAnswer, bool) {
	if n.witness == nil {
		return nodeapi.WitnessAnswer{}, false
	}
	if renew := n.cfg.Checkpoints.RenewWitnessLogs; renew != nil {
		n.witness.SetLogs(renew())
	}
	answer := checkpoints.AnswerWitness(n.witness, body)
	if answer.Status == http.StatusInternalServerError {
		n.log.Error("failed to cosign another log's checkpoint", "error", strings.TrimSpace(string(answer.Body)))
	}
	return answer, true
}

// finalPatience limits the wait for a checkpoint if the caller has no deadline.
const finalPatience = 30 * time.Second

// FinalCheckpoint implements nodeapi.Checkpoints.
func (n *notary) FinalCheckpoint(ctx context.Context, size uint64, witnessed bool) (nodeapi.Checkpoint, error) {
	if p := n.checkpoints.Witnesses(); witnessed && (p == nil || p.Quorum == checkpoint.NoQuorum) {
		return nodeapi.Checkpoint{}, &api.Error{
			Code: api.Precondition, Message: "no quorum of outside witnesses is configured on this node",
			Hint: "start every node with `exonode serve --witnesses FILE`; the file must set a `quorum` other than none",
		}
	}
	waiting, cancel := context.WithTimeout(ctx, patience(ctx))
	defer cancel()
	f, err := n.checkpoints.Await(waiting, size, witnessed)
	for err == nil && !n.trusts(f) {
		size = max(n.store.head().Size, f.Note.Checkpoint.Size+1)
		f, err = n.checkpoints.Await(waiting, size, witnessed)
	}
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return nodeapi.Checkpoint{}, err
	}
	if err != nil {
		if have := n.store.head().Size; size > have {
			return nodeapi.Checkpoint{}, &api.Error{
				Code: api.NotFinal, RetryAfterMillis: 1000,
				Message: fmt.Sprintf("this node has %d entries, so no checkpoint can cover %d entries yet", have, size),
				Hint:    "retry when the chain has grown; `exonode head` shows its size",
			}
		}
		asking, stop := context.WithTimeout(ctx, patience(ctx)) // leaves time to answer the caller
		defer stop()
		s := n.checkpoints.Explained(asking)
		size = max(size, 1) // 0 asks for any checkpoint
		message := fmt.Sprintf("the newest final checkpoint covers %d entries, not yet %d", s.Size, size)
		if witnessed && s.Size >= size {
			message = fmt.Sprintf("outside witnesses have cosigned %d entries, not yet %d", s.Witnessed, size)
			for _, name := range slices.Sorted(maps.Keys(s.Witnesses)) {
				message += fmt.Sprintf("; %s: %s", name, s.Witnesses[name])
			}
		}
		if s.Problem != "" {
			message += ": " + s.Problem
		}
		return nodeapi.Checkpoint{}, &api.Error{
			Code: api.NotFinal, Message: message, RetryAfterMillis: 1000,
			Hint: "run `exonode status` to see which nodes do not cosign, and why; committed entries are safe",
		}
	}
	c := &f.Note.Checkpoint
	return nodeapi.Checkpoint{Note: f.Bytes, Size: c.Size, Root: c.Root}, nil
}

// trusts reports whether a checkpoint satisfies the current trust policy. It was final, but the
// log's key or the voters may have changed since.
func (n *notary) trusts(f *checkpoints.Final) bool {
	_, err := trustPolicy(n.store.view()).Verify(f.Note)
	return err == nil
}

// trustPolicy returns the policy that decides whether a checkpoint is final. It depends on a
// view's log key and voters. The view must have a genesis.
func trustPolicy(view *fsm.View) *checkpoint.Policy {
	return checkpoints.Policy(view.Origin(), view.Genesis().LogKey, checkpoints.Voters(view))
}

// patience returns how long to wait for a checkpoint. This is slightly less than the caller
// waits, so that the caller learns why there is none.
func patience(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return finalPatience
	}
	left := time.Until(deadline)
	return left - min(left/10, time.Second)
}

// TrustPolicy implements nodeapi.Checkpoints.
func (n *notary) TrustPolicy(context.Context) (string, error) {
	view := n.store.view()
	if view.Genesis() == nil {
		return "", &api.Error{Code: api.NotReady, Message: "the chain has no entries yet", RetryAfterMillis: 500}
	}
	p := trustPolicy(view)
	if p.Quorum == checkpoint.NoQuorum {
		return "", &api.Error{
			Code: api.NotReady, RetryAfterMillis: 1000,
			Message: "the cosigning keys of a quorum of the voters are not in the chain yet",
			Hint:    "retry; nodes publish their keys within seconds",
		}
	}
	p.Size = view.Head().Size
	return p.String(), nil
}

// RotateLogKey implements nodeapi.Operator. The caller may not reach the leader, as behind a load balancer.
func (n *notary) RotateLogKey(ctx context.Context, caller nodeapi.Caller) ([]byte, error) {
	return n.rotateAtLeader(ctx, caller, struct{}{})
}

// rotateAndConfirm returns once a checkpoint in the chain confirms the new key, so that readers can follow, or
// when the wait takes too long.
func (n *notary) rotateAndConfirm(ctx context.Context, caller nodeapi.Caller, _ struct{}) ([]byte, error) {
	key, err := n.rotate(ctx, caller)
	if err != nil {
		return nil, err
	}
	waiting, cancel := context.WithTimeout(ctx, patience(ctx))
	defer cancel()
	_, err = n.checkpoints.Await(waiting, n.store.head().Size, false)
	for view := n.store.view(); err == nil && view.Rotated(); view = n.store.view() {
		err = n.store.growth.Await(waiting, view.Head().Size+1)
	}
	return key, nil
}

// rotate replaces the log's signing key. Only one rotation runs at a time.
func (n *notary) rotate(ctx context.Context, caller nodeapi.Caller) ([]byte, error) {
	n.rotating.Lock()
	defer n.rotating.Unlock()
	entry, err := n.checkpoints.Rotate(ctx)
	if err != nil {
		return nil, &api.Error{Code: api.Precondition, Message: err.Error(), Hint: "retry while a quorum of the voters is running"}
	}
	if _, err := n.acts.SealHere(ctx, caller, nodeapi.Act{ID: "rotate/" + entry.NewKey, Payload: entry}); err != nil {
		return nil, err
	}
	return hex.DecodeString(entry.NewKey)
}

// ledgerTree gives the signers of checkpoints access to the ledger's Merkle tree.
type ledgerTree struct {
	ledger.Reader
	meta func() chain.Meta
}

// Size implements signing.Tree.
func (t ledgerTree) Size() uint64 { return t.meta().Head.Size }
