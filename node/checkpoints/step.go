package checkpoints

import (
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
)

// This file makes steps, with which the previous keys vouch for the next ones. See docs/decisions/0036-steps.md.

// methodStep takes a stepRequest as JSON, and returns signature lines.
const methodStep = "checkpoint.step"

// stepRequest asks a voter to sign a step. Note is the checkpoint of the same size, which the voter must be willing to cosign.
type stepRequest struct {
	Note string `json:"note"`
	Step string `json:"step"`
	// LogKeys are the public keys of the log with which to sign too. A node that has joined lately lacks the earlier ones.
	LogKeys [][]byte `json:"log_keys"`
}

const (
	// historyPatience is how long a round waits for earlier steps. They may be in an archive that is down.
	historyPatience = 500 * time.Millisecond
	// maxLogKeys limits the keys of the log that sign one step.
	maxLogKeys = 16
)

// keysOf returns the keys of the voters that have some.
func keysOf(voters []Voter) (keys [][]checkpoint.Key) {
	for _, v := range voters {
		if len(v.Keys) > 0 {
			keys = append(keys, v.Keys)
		}
	}
	return keys
}

// hasKeysOf reports whether a step names the keys of a view.
func hasKeysOf(step *checkpoint.Step, view *fsm.View) bool {
	want := *step
	want.Log = logKeys(view)[0]
	want.Voters = keysOf(Voters(view))
	return want.Text() == step.Text()
}

// newestStep returns the size of the newest step that this node can read without delay, or 0.
func (s *Service) newestStep(ctx context.Context) (size uint64, sure bool) {
	ctx, cancel := context.WithTimeout(ctx, historyPatience)
	defer cancel()
	steps, err := s.Steps(ctx)
	return sizeOfNewest(steps), err == nil
}

// makeStep returns the step for a view's keys, signed by the log, and by a quorum of the view's voters and of the previous ones.
// note is the final checkpoint of that view. whole is false if the chain may have earlier log keys that weren't asked for.
func (s *Service) makeStep(ctx context.Context, view *fsm.View, note *checkpoint.Note) (step *checkpoint.Step, whole bool, err error) {
	now := Voters(view)
	before := trusted(view)
	// An earlier predecessor does no harm, so an archive that is down stops no step.
	after, _ := s.newestStep(ctx)
	head := view.Head()
	if after >= head.Size {
		return nil, false, errors.New("the chain has a newer step")
	}
	step = &checkpoint.Step{After: after, Size: head.Size, Time: head.Time, Log: logKeys(view)[0], Voters: keysOf(now)}
	log, whole := s.logKeysSince(ctx, step)
	refusals := s.collectStep(ctx, step, note, log, slices.Concat(now, before))
	if !hasLogSignature(step) || !signedByQuorum(step, now) || len(before) > 0 && !signedByQuorum(step, before) {
		return nil, false, fmt.Errorf("too few voters signed it: %w", refusals)
	}
	return step, whole, nil
}

func hasLogSignature(step *checkpoint.Step) bool {
	by, err := step.Verify(step.Log)
	return err == nil && len(by) > 0
}

// logKeysSince returns a step's log key, and those that were replaced since the previous step, newest first. Trust files may have
// any of them. whole is false if it couldn't read all.
func (s *Service) logKeysSince(ctx context.Context, step *checkpoint.Step) (keys []checkpoint.Key, whole bool) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	keys = []checkpoint.Key{step.Log}
	rotations := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainRotate}
	for r, err := range s.cfg.Find(ctx, rotations, step.After, step.Size, true) {
		replaced := step.Log
		if err == nil {
			replaced.Public, err = replacedKey(&r)
		}
		if err != nil {
			s.cfg.Log.Warn("failed to read the log's earlier keys for a step", "error", err)
			return keys, false
		}
		keys = append(keys, replaced)
		if len(keys) == maxLogKeys {
			break
		}
	}
	return keys, true
}

// replacedKey returns the old key of a chain.rotate entry.
func replacedKey(r *chain.Record) ([]byte, error) {
	e, err := r.Decode()
	if err != nil {
		return nil, err
	}
	var p catalog.ChainRotate
	if e.Envelope == nil || json.Unmarshal(e.Envelope.Payload, &p) != nil {
		return nil, fmt.Errorf("the payload of entry %d can't be read", r.Sequence)
	}
	return hex.DecodeString(p.OldKey) // the state machine has checked it
}

// logSigners returns a signer for each of some log keys that this node has.
func (s *Service) logSigners(origin string, public [][]byte) (list signers) {
	for _, p := range public {
		if len(p) != ed25519.PublicKeySize {
			continue
		}
		key, err := ReadLogKey(s.cfg.Keys, s.cfg.FS, p)
		if err != nil {
			continue
		}
		if signer, err := checkpoint.NewLogSigner(origin, key); err == nil {
			list = append(list, signer)
		}
	}
	return list
}

// collectStep adds the valid signatures of some voters and of the log's keys to a step, and returns why the other voters did not
// sign. A node is listed twice if it has two sets of keys. collectStep waits for the nodes that have cosigned the note, and
// briefly for the rest.
func (s *Service) collectStep(ctx context.Context, step *checkpoint.Step, note *checkpoint.Note, log []checkpoint.Key, voters []Voter) error {
	r := stepRequest{Note: string(note.Bytes()), Step: string(step.Bytes())}
	for _, k := range log {
		r.LogKeys = append(r.LogKeys, k.Public)
	}
	request, _ := json.Marshal(r) // strings and bytes always encode
	var nodes []Voter
	for _, v := range voters {
		i := slices.IndexFunc(nodes, func(n Voter) bool { return n.NodeID == v.NodeID })
		if i < 0 {
			nodes = append(nodes, v)
			continue
		}
		nodes[i].Keys = slices.Concat(nodes[i].Keys, v.Keys)
	}
	awaited, _ := signedBy(note, nodes) // collect has verified the signatures
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	replies := s.askAll(ctx, nodes, methodStep, request)
	var refusals []error
	var late <-chan time.Time
	for range nodes {
		select {
		case r := <-replies:
			if err := addToStep(step, r, log); err != nil {
				refusals = append(refusals, fmt.Errorf("voter %s: %w", r.NodeID, err))
			}
			delete(awaited, r.NodeID)
		case <-late:
			return errors.Join(refusals...)
		case <-ctx.Done():
			return errors.Join(append(refusals, ctx.Err())...)
		}
		if late == nil && len(awaited) == 0 {
			late = time.After(grace)
		}
	}
	return errors.Join(refusals...)
}

// addToStep verifies the signatures in a reply, and adds one per key of that voter or of the log to a step.
func addToStep(step *checkpoint.Step, r reply, log []checkpoint.Key) error {
	if r.err != nil {
		return r.err
	}
	for _, signature := range r.signatures {
		alone := *step
		alone.Signatures = []checkpoint.Signature{signature}
		valid, _ := alone.Verify(slices.Concat(r.Keys, log)...)
		sameKey := func(s checkpoint.Signature) bool { return s.Name == signature.Name && s.KeyID == signature.KeyID }
		if len(valid) > 0 && !slices.ContainsFunc(step.Signatures, sameKey) {
			step.Signatures = append(step.Signatures, signature)
		}
	}
	if by, _ := step.Verify(r.Keys...); len(by) == 0 {
		return errors.New("it signed with other keys than those recorded in the chain")
	}
	return nil
}

// serveStep signs a step with this node's current and previous keys, and with the log's, if its own chain agrees with the step.
func (s *Service) serveStep(ctx context.Context, request []byte) ([]byte, error) {
	var r stepRequest
	if err := json.Unmarshal(request, &r); err != nil {
		return nil, err
	}
	step, err := checkpoint.ParseStep([]byte(r.Step))
	if err != nil {
		return nil, err
	}
	note, err := checkpoint.ParseNote([]byte(r.Note))
	if err != nil {
		return nil, err
	}
	if note.Checkpoint.Size != step.Size {
		return nil, fmt.Errorf("the step has size %d, but its checkpoint %d", step.Size, note.Checkpoint.Size)
	}
	// A node that is forked or behind, or that has signed a larger tree, signs no step either.
	if _, err := s.serveCosign(ctx, []byte(r.Note)); err != nil {
		return nil, err
	}
	if err := s.checkStep(ctx, step); err != nil {
		return nil, err
	}
	own := s.own.Load()
	var signatures []checkpoint.Signature
	for _, signer := range slices.Concat(s.logSigners(step.Log.Name, r.LogKeys), own.current, own.previous) {
		signature, err := signer.SignStep(step)
		if err != nil {
			return nil, err
		}
		signatures = append(signatures, signature)
	}
	return lines(signatures), nil
}

// checkStep compares a step with this node's chain, which has at least the step's size.
func (s *Service) checkStep(ctx context.Context, step *checkpoint.Step) error {
	if !hasKeysOf(step, s.cfg.View()) {
		return errors.New("the step names other keys than this node's chain")
	}
	if newest, sure := s.newestStep(ctx); sure && step.After > newest {
		return fmt.Errorf("the step claims to follow one at size %d, which this node's chain lacks", step.After)
	}
	for r, err := range s.cfg.Records(ctx, step.Size-1, step.Size) {
		if err != nil {
			return err
		}
		if h, err := chain.DecodeHeader(r.Header); err == nil && h.Time == step.Time {
			return nil
		}
	}
	return fmt.Errorf("the step's time is not that of entry %d", step.Size-1)
}
