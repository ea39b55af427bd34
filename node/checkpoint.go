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
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/node/checkpoints"
	"github.com/exonode/exonode/node/pipeline"
	"github.com/exonode/exonode/node/signing"
	"github.com/exonode/exonode/server"
	"github.com/exonode/exonode/transport"
)

// openCheckpoints opens the service that signs and cosigns checkpoints, and serves its calls
// from other members.
func (n *Node) openCheckpoints() (err error) {
	n.checkpoints, err = checkpoints.Open(checkpoints.Config{
		Identity: n.identity, Chain: n.cfg.Cluster.Genesis.ChainID,
		Keys: n.dir.sub("keys"), Signed: n.dir.sub("signed"), FS: n.cfg.Ground.Signing,
		MLDSA: n.cfg.Checkpoints.MLDSA, Interval: n.cfg.Checkpoints.Interval,
		View: n.fsm.View, Tree: ledgerTree{n.ledger}, Grown: n.growth.beyond,
		Records: func(ctx context.Context, from, to uint64) iter.Seq2[chain.Record, error] {
			return n.recent.records(from, to, func(from, to uint64) iter.Seq2[chain.Record, error] {
				return n.reader.Scan(ctx, chain.Filter{}, from, to, false)
			})
		},
		Recorded: func() iter.Seq2[chain.Record, error] {
			return n.ledger.Scan(chain.Filter{Workspace: pipeline.SystemWorkspace, Kind: catalog.KindChainCheckpoint}, 0, n.ledger.Meta().Head.Size, true)
		},
		Leading: n.leads, Leader: n.members.Leader, Members: n.members.others, Voter: n.members.Voter,
		Call: func(ctx context.Context, nodeID, method string, request []byte) ([]byte, error) {
			reply, _, err := n.trans.Call(ctx, transport.ClassCall, transport.PeerRef{NodeID: nodeID}, method, request)
			return reply, err
		},
		Witnesses: n.cfg.Checkpoints.Witnesses, HTTP: &http.Client{CheckRedirect: noRedirect}, Consistency: n.ledger.ConsistencyProof,
		Write: n.witness.write, Now: n.faults.Now, Faults: n.faults, Log: n.log,
	})
	if err != nil {
		return err
	}
	if err := n.checkpointMetrics(); err != nil {
		return err
	}
	for method, serve := range n.checkpoints.Handlers() {
		n.trans.Handle(transport.ClassCall, method, func(ctx context.Context, from transport.Peer, request []byte) ([]byte, error) {
			b, err := serve(ctx, from.NodeID, request)
			if err != nil {
				var remote *transport.RemoteError
				if !errors.As(err, &remote) {
					err = &transport.RemoteError{Code: transport.CodeRefused, Message: err.Error()}
				}
			}
			return b, err
		})
	}
	if err := n.openWitness(); err != nil {
		return err
	}
	n.reader.published = func() []byte {
		if f := n.checkpoints.Final(); f != nil {
			return f.Bytes
		}
		return nil
	}
	return nil
}

// checkpointMetrics registers metrics for the progress of checkpoints, and for problems that
// block them.
func (n *Node) checkpointMetrics() error {
	var errs []error
	for _, g := range []struct {
		name, help string
		value      func(checkpoints.Status) float64
	}{
		{"exonode_checkpoint_final_size", "Number of entries that the newest final checkpoint covers.", func(s checkpoints.Status) float64 { return float64(s.Size) }},
		{"exonode_checkpoint_witnessed_size", "Number of entries that the newest checkpoint with a quorum of outside witnesses covers.", func(s checkpoints.Status) float64 { return float64(s.Witnessed) }},
		{"exonode_checkpoint_blocked", "1 if this node is the leader and checkpoints have stalled, or if it found an entry that it refuses to cosign.", func(s checkpoints.Status) float64 {
			if s.Problem != "" {
				return 1
			}
			return 0
		}},
	} {
		errs = append(errs, n.registry.Register(prometheus.NewGaugeFunc(
			prometheus.GaugeOpts{Name: g.name, Help: g.help},
			func() float64 { return g.value(n.checkpoints.Status()) },
		)))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	return nil
}

// noRedirect makes the HTTP client return a witness's redirect instead of following it.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// openWitness makes this node a witness of the configured logs, with its own key and signing
// history.
func (n *Node) openWitness() error {
	cfg := &n.cfg.Checkpoints
	if len(cfg.WitnessLogs) == 0 {
		return nil
	}
	memory, err := signing.OpenMemory(filepath.Join(n.dir.sub("signed"), "witness.json"), n.cfg.Ground.Signing)
	if errors.Is(err, signing.ErrDamaged) {
		return fmt.Errorf("%w; move only that file away and restart the node: the witness then creates a new key and logs it", err)
	}
	if err != nil {
		return err
	}
	path := filepath.Join(n.dir.sub("keys"), "witness.key")
	forgot, err := memory.Begin(path)
	if err != nil {
		return err
	}
	key, err := signing.Ed25519Key(path, n.cfg.Ground.Signing)
	if err != nil {
		return err
	}
	if forgot {
		n.log.Error("signing history is missing; created a new witness key: send it to the operators of the logs that this node cosigns")
	}
	signer, err := checkpoint.NewCosigner(cmp.Or(cfg.WitnessName, "exonode/witness/"+n.identity.NodeID()), key)
	if err != nil {
		return err
	}
	if n.outsider, err = signing.NewWitness(memory, cfg.WitnessLogs, n.faults.Now, signer); err != nil {
		return err
	}
	public := signer.Key()
	n.log.Info("witness", "logs", len(cfg.WitnessLogs), "key", public.String(), "path", "/witness/")
	return nil
}

// AddCheckpoint implements server.Witness.
func (n *Node) AddCheckpoint(body []byte) (server.WitnessAnswer, bool) {
	if n.outsider == nil {
		return server.WitnessAnswer{}, false
	}
	answer := checkpoints.AnswerWitness(n.outsider, body)
	if answer.Status == http.StatusInternalServerError {
		n.log.Error("failed to cosign another log's checkpoint", "error", strings.TrimSpace(string(answer.Body)))
	}
	return answer, true
}

// finalPatience limits the wait for a checkpoint if the caller has no deadline.
const finalPatience = 30 * time.Second

// FinalCheckpoint implements server.Checkpoints.
func (n *Node) FinalCheckpoint(ctx context.Context, size uint64, witnessed bool) (server.Checkpoint, error) {
	if p := n.cfg.Checkpoints.Witnesses; witnessed && (p == nil || p.Quorum == checkpoint.NoQuorum) {
		return server.Checkpoint{}, &api.Error{
			Code: api.Precondition, Message: "no quorum of outside witnesses is configured on this node",
			Hint: "start every node with `exonode serve --witnesses FILE`; the file must set a `quorum` other than none",
		}
	}
	patience, cancel := context.WithTimeout(ctx, n.patience(ctx))
	defer cancel()
	f, err := n.checkpoints.Await(patience, size, witnessed)
	for err == nil && !n.trusts(f) {
		size = max(n.head().Size, f.Note.Checkpoint.Size+1)
		f, err = n.checkpoints.Await(patience, size, witnessed)
	}
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return server.Checkpoint{}, err
	}
	if err != nil {
		if have := n.head().Size; size > have {
			return server.Checkpoint{}, &api.Error{
				Code: api.NotFinal, RetryAfterMillis: 1000,
				Message: fmt.Sprintf("this node has %d entries, so no checkpoint can cover %d entries yet", have, size),
				Hint:    "retry when the chain has grown; `exonode head` shows its size",
			}
		}
		asking, stop := context.WithTimeout(ctx, n.patience(ctx)) // leaves time to answer the caller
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
		return server.Checkpoint{}, &api.Error{
			Code: api.NotFinal, Message: message, RetryAfterMillis: 1000,
			Hint: "run `exonode status` to see which nodes do not cosign, and why; committed entries are safe",
		}
	}
	c := &f.Note.Checkpoint
	return server.Checkpoint{Note: f.Bytes, Size: c.Size, Root: c.Root}, nil
}

// trusts reports whether a checkpoint satisfies the current trust policy. It was final, but the
// log's key or the voters may have changed since.
func (n *Node) trusts(f *checkpoints.Final) bool {
	_, err := trustPolicy(n.fsm.View()).Verify(f.Note)
	return err == nil
}

// trustPolicy returns the policy that decides whether a checkpoint is final. It depends on a
// view's log key and voters. The view must have a genesis.
func trustPolicy(view *fsm.View) *checkpoint.Policy {
	return checkpoints.Policy(view.Origin(), view.Genesis().LogKey, checkpoints.Voters(view))
}

// patience returns how long to wait for a checkpoint. This is slightly less than the caller
// waits, so that the caller learns why there is none.
func (n *Node) patience(ctx context.Context) time.Duration {
	deadline, ok := ctx.Deadline()
	if !ok {
		return finalPatience
	}
	left := time.Until(deadline)
	return left - min(left/10, time.Second)
}

// TrustPolicy implements server.Checkpoints.
func (n *Node) TrustPolicy(context.Context) (string, error) {
	view := n.fsm.View()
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

// RotateLogKey implements server.Operator. It returns once a checkpoint in the chain confirms
// the new key, so that readers can follow, or when the wait takes too long.
func (n *Node) RotateLogKey(ctx context.Context, caller server.Caller) ([]byte, error) {
	key, err := n.rotate(ctx, caller)
	if err != nil {
		return nil, err
	}
	patience, cancel := context.WithTimeout(ctx, n.patience(ctx))
	defer cancel()
	_, err = n.checkpoints.Await(patience, n.head().Size, false)
	for view := n.fsm.View(); err == nil && view.Rotated(); view = n.fsm.View() {
		err = n.growth.await(patience, view.Head().Size+1)
	}
	return key, nil
}

// rotate replaces the log's signing key. Only one rotation runs at a time.
func (n *Node) rotate(ctx context.Context, caller server.Caller) ([]byte, error) {
	n.rotating.Lock()
	defer n.rotating.Unlock()
	entry, err := n.checkpoints.Rotate(ctx)
	if err != nil {
		return nil, &api.Error{Code: api.Precondition, Message: err.Error(), Hint: "retry on the leader while a quorum of the voters is running"}
	}
	if _, err := n.SealHere(ctx, caller, server.Act{ID: "rotate/" + entry.NewKey, Payload: entry}); err != nil {
		return nil, err
	}
	return hex.DecodeString(entry.NewKey)
}

// checkpointStatus converts a status for the API.
func checkpointStatus(s checkpoints.Status) server.CheckpointStatus {
	return server.CheckpointStatus{Size: s.Size, At: s.At, Cosigned: s.Cosigned, Problem: s.Problem, Refusals: s.Refusals, Witnessed: s.Witnessed, Witnesses: s.Witnesses}
}

// leads reports whether this node leads and its first barrier has passed.
func (n *Node) leads() bool {
	l := &n.leadership
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.since.IsZero()
}

// ledgerTree gives the signers of checkpoints access to the ledger's Merkle tree.
type ledgerTree struct{ proofs chainStore }

// Size implements signing.Tree.
func (t ledgerTree) Size() uint64 { return t.proofs.Meta().Head.Size }

// RootAt implements signing.Tree.
func (t ledgerTree) RootAt(size uint64) (chain.Hash, error) { return t.proofs.RootAt(size) }
