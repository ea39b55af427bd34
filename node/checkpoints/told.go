package checkpoints

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/node/checkpoints/signing"
)

const (
	// hearEvery is how long a voter cosigns before it asks the members for final checkpoints
	// again. After a longer absence it asks before it cosigns.
	hearEvery = 10 * time.Second
	// hearing is how long it waits for their responses, so that absent members don't delay it.
	hearing = 500 * time.Millisecond
)

// hear asks the other members for their newest final checkpoints, if that is due. After an
// absence, this node has the missing entries from the leader alone, which may have rewritten
// the chain. Members that were present hold what a quorum signed.
func (s *Service) hear(ctx context.Context) {
	if at := s.heard.Load(); at != nil && time.Since(*at) < hearEvery {
		return
	}
	// Ignore the caller's deadline: it must not make this node sign without asking first.
	s.askMembers(context.WithoutCancel(ctx), 0)
	s.heard.Store(new(time.Now()))
}

// askMembers receives the other members' newest final checkpoints, if they have at least size entries.
func (s *Service) askMembers(ctx context.Context, size uint64) {
	ctx, cancel := context.WithTimeout(ctx, hearing)
	defer cancel()
	members := s.cfg.Members()
	if s.cfg.Standby != nil {
		members = slices.DeleteFunc(slices.Clone(members), s.cfg.Standby)
	}
	answers := make(chan []byte, len(members))
	for _, id := range members {
		go func() { // ends with ctx; askMembers doesn't wait for members that hang
			b, err := s.cfg.Call(ctx, id, MethodFinal, nil)
			if err != nil {
				s.cfg.Log.Debug("failed to get a member's final checkpoint", "member", id, "error", err)
			}
			answers <- b
		}()
	}
	for range members {
		var answer []byte
		select {
		case answer = <-answers:
		case <-ctx.Done():
		}
		if len(answer) == 0 {
			continue // the member has none, or did not respond
		}
		note, err := checkpoint.ParseNote(answer)
		if err == nil && note.Checkpoint.Size >= size {
			err = s.receive(note)
		}
		if err != nil {
			s.cfg.Log.Debug("rejected a member's final checkpoint", "error", err)
		}
	}
}

// Installed makes the node ask the members before it cosigns again. It is called after a snapshot
// was installed: the node did not apply those entries itself.
func (s *Service) Installed() { s.heard.Store(nil) }

// Explained returns Status with the leader's reasons, if the leader responds quickly. Only the
// leader knows why checkpoints have stalled.
func (s *Service) Explained(ctx context.Context) Status {
	st := s.Status()
	leader := s.cfg.Leader()
	if s.cfg.Leading() || leader == "" {
		return st
	}
	ctx, cancel := context.WithTimeout(ctx, hearing)
	defer cancel()
	var its Status
	b, err := s.cfg.Call(ctx, leader, MethodStatus, nil)
	if err == nil {
		err = json.Unmarshal(b, &its)
	}
	if err != nil {
		s.cfg.Log.Debug("failed to get the checkpoint status from the leader", "leader", leader, "error", err)
		return st
	}
	st.Problem = cmp.Or(its.Problem, st.Problem)
	st.Refusals = its.Refusals
	st.Witnesses = its.Witnesses
	return st
}

// serveFinal returns the newest final checkpoint, or nothing.
func (s *Service) serveFinal() []byte {
	if f := s.Final(); f != nil {
		return f.Bytes
	}
	return nil
}

// receive accepts a final checkpoint from a member after checking it completely. If this node's
// chain does not extend it, the node remembers that and cosigns nothing.
func (s *Service) receive(note *checkpoint.Note) error {
	f, err := s.signedHere(note)
	if err != nil {
		return err
	}
	before := trusted(s.cfg.View())
	final := enough(f.Signed, note, f.Voters, before)
	// The previous voters may still prove that this node's chain is wrong: it may have replaced them.
	if !final && !signedByQuorum(note, before) {
		return fmt.Errorf("%w: %d of %d voters, and too few of the previous voters", checkpoint.ErrQuorum, len(f.Signed), len(f.Voters))
	}
	if err := s.holds(note); err != nil {
		if errors.Is(err, signing.ErrContradicts) {
			s.against.Store(note)
		} else {
			s.against.CompareAndSwap(nil, note)
		}
		return err
	}
	if final {
		s.keep(f)
	}
	return nil
}

// holds returns an error unless this node's chain extends a final checkpoint. It reports a fork.
func (s *Service) holds(note *checkpoint.Note) error {
	p := &note.Checkpoint
	if have := s.cfg.Tree.Size(); have < p.Size {
		return fmt.Errorf("%w: %d entries are final, this node has %d", signing.ErrBehind, p.Size, have)
	}
	root, err := s.cfg.Tree.RootAt(p.Size)
	if err != nil {
		return err
	}
	if root == p.Root {
		return nil
	}
	why := fmt.Errorf("a final checkpoint of %d entries has root %v, this node's entries have %v", p.Size, p.Root, root)
	s.reportFork(note, why)
	return fmt.Errorf("%w: %w: %w", signing.ErrContradicts, chain.ErrProof, why)
}

func (s *Service) reportFork(final *checkpoint.Note, why error) {
	if s.cfg.Forked != nil {
		s.cfg.Forked(final.Bytes(), why)
	}
}

// refuted returns an error if a quorum has signed a different chain. This node then cosigns
// nothing.
func (s *Service) refuted(origin string) error {
	p := s.against.Load()
	if p != nil && p.Checkpoint.Origin == origin { // otherwise the cluster has been recovered since
		if err := s.holds(p); err != nil {
			return err
		}
	}
	s.against.CompareAndSwap(p, nil)
	return nil
}
