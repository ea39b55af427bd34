package checkpoints

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/internal/timing/wait"
)

// This file decides which final checkpoints the leader records in the chain, and with which steps.

// stepPatience is how long a confirmation waits for its step. Nodes delete their previous keys after the confirmation, so a
// later step would lack those signatures. But the next change of voters waits for the confirmation.
const stepPatience = 10 * time.Second

// confirms reports whether a final checkpoint under these voters confirms a change since the
// recorded one: new voters, if all of them have keys, or a new log key.
func confirms(view *fsm.View, voters []Voter) bool {
	if view.Rotated() {
		return true
	}
	keyless := slices.ContainsFunc(voters, func(v Voter) bool { return len(v.Keys) == 0 })
	return !keyless && !sameVoters(voters, trusted(view))
}

// Unconfirmed reports whether a view's keys have changed since its newest recorded checkpoint. Their step is then still to come.
func Unconfirmed(view *fsm.View) bool { return confirms(view, Voters(view)) }

// record writes the checkpoint to the chain if it is the first one under these voters and keys,
// including the log's key. Readers that trust the previous voters learn about the new ones from
// it, or from its step. record also writes one if a deadline depends on it, or a step is overdue.
//
// all is the checkpoint with every signature that was collected.
func (s *Service) record(ctx context.Context, view *fsm.View, f *Final, all *checkpoint.Note) {
	due := s.due(s.cfg.View(), f.Note.Checkpoint.Size)
	confirming := confirms(view, f.Voters)
	if !due && !confirming {
		s.recordOverdueStep(ctx, view, f, all)
		return
	}
	under := append(cosigners(f.Voters), string(view.Genesis().LogKey[:]))
	// If the chain hasn't grown, the previous entry for this checkpoint is still on its way.
	if fresh := due && f.Note.Checkpoint.Size != s.written.recordedSize; !fresh && slices.Equal(under, s.written.recorded) && time.Since(s.written.recordedAt) < announceEvery {
		return
	}
	var step *checkpoint.Step
	if confirming {
		var ready bool
		if step, ready = s.stepOfConfirmation(ctx, view, all); !ready {
			return
		}
	}
	s.written.recorded = under
	s.written.recordedSize = f.Note.Checkpoint.Size
	s.written.recordedAt = time.Now()
	s.write(f, step)
}

// stepOfConfirmation returns the step to record with a confirmation. It is nil if the confirmation must do without.
// ready is false if the next round should try again.
func (s *Service) stepOfConfirmation(ctx context.Context, view *fsm.View, note *checkpoint.Note) (step *checkpoint.Step, ready bool) {
	if s.cfg.Find == nil {
		return nil, true
	}
	step, _, err := s.makeStep(ctx, view, note)
	if err == nil {
		s.written.stepFailedAt = time.Time{}
		return step, true
	}
	// A failure long ago was about another change, or under another term.
	if time.Since(s.written.stepFailedAt) > 2*stepPatience {
		s.written.stepFailedAt = time.Now()
	}
	mayPass := time.Since(s.written.stepFailedAt) < stepPatience
	if mayPass || ctx.Err() != nil {
		s.cfg.Log.Debug("failed to make a step; will retry", "error", err)
		return nil, false
	}
	s.written.stepFailedAt = time.Time{}
	s.cfg.Log.Warn("confirming a change of keys without a step; older trust files may fail until all voters have signed one", "error", err)
	return nil, true
}

// watchSteps reads new steps until ctx ends, so that callers don't wait for old ones. A leader also notices if the keys in force
// have no step, as after an upgrade. Each node deletes the keys that a step has retired. It runs beside Run, since reading
// may take long.
func (s *Service) watchSteps(ctx context.Context) {
	var cleaned uint64 // the size of the newest step whose retired keys are deleted
	for s.cfg.Find != nil && wait.For(ctx, announceEvery) {
		view := s.cfg.View()
		steps, err := s.Steps(ctx)
		if err != nil {
			s.cfg.Log.Debug("failed to read the steps; will retry", "error", err)
			continue
		}
		if size := sizeOfNewest(steps); size > cleaned {
			if err := s.deleteRetired(ctx, cleaned, steps[len(steps)-1]); err != nil {
				s.cfg.Log.Debug("failed to delete retired keys; will retry", "error", err)
			} else {
				cleaned = size
			}
		}
		confirmed := view.Genesis() != nil && !Unconfirmed(view) && sameVoters(Voters(view), trusted(view))
		if !confirmed || !s.cfg.Leading() {
			continue
		}
		if len(steps) == 0 || !hasKeysOf(steps[len(steps)-1], view) {
			s.overdue.Store(view)
			s.Want()
		}
	}
}

// recordOverdueStep records a step for keys that were confirmed without one. The keys that have remained since then may still be
// a quorum for older trust files. Each signature can matter for that, so the step waits until all voters sign.
func (s *Service) recordOverdueStep(ctx context.Context, view *fsm.View, f *Final, note *checkpoint.Note) {
	lacking := s.overdue.Swap(nil)
	if lacking == nil || !sameVoters(Voters(lacking), f.Voters) || len(f.Signed) < len(f.Voters) {
		return
	}
	step, whole, err := s.makeStep(ctx, view, note)
	if err != nil {
		s.cfg.Log.Debug("failed to make an overdue step; will retry", "error", err)
		return
	}
	signed, _ := signedBy(step, f.Voters) // makeStep has verified the signatures
	if whole && len(signed) == len(f.Voters) {
		s.write(f, step)
	}
}

// write queues the chain.checkpoint entry for a final checkpoint. step may be nil.
func (s *Service) write(f *Final, step *checkpoint.Step) {
	if !sameVoters(f.Voters, Voters(s.cfg.View())) {
		return // the voters have changed; the next round records the new ones
	}
	c := &f.Note.Checkpoint
	payload := checkpointPayload{ChainCheckpoint: catalog.ChainCheckpoint{
		TreeSize: int64(c.Size), RootHash: c.Root.String(), Cosigners: cosigners(f.Voters), Note: string(f.Bytes),
	}}
	subject := ""
	if step != nil {
		subject = stepSubject
		payload.Step = string(step.Bytes())
	}
	if err := s.cfg.Write(catalog.KindChainCheckpoint, fmt.Sprintf("checkpoint/%d", c.Size), subject, payload); err != nil {
		s.cfg.Log.Error("failed to record a checkpoint in the chain", "size", c.Size, "error", err)
	}
}

// cosigners returns the voters as a chain.checkpoint entry lists them.
func cosigners(voters []Voter) (list []string) {
	for i := range voters {
		list = append(list, voters[i].cosigner())
	}
	slices.Sort(list)
	return list
}
