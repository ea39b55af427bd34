package checkpoints

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
)

// stepSubject is the subject of each chain.checkpoint entry that has a step. Most have none.
const stepSubject = "step"

// checkpointPayload is the payload of a chain.checkpoint. Earlier releases ignore the step.
type checkpointPayload struct {
	catalog.ChainCheckpoint
	Step string `json:"step,omitempty"`
}

// stepHistory caches the steps in the chain, since old ones may be in the archive.
type stepHistory struct {
	// turn has a value while a caller uses the other fields. Unlike a mutex, it lets the next one give up.
	turn  chan struct{}
	steps []*checkpoint.Step
	// next is the first entry that hasn't been searched.
	next uint64
}

// Steps returns the steps of the current epoch, in ascending order of their sizes. If it can't read them all, it returns the
// first ones with an error, and the next call continues there. The caller must not change them.
func (s *Service) Steps(ctx context.Context) ([]*checkpoint.Step, error) {
	h := &s.history
	select {
	case h.turn <- struct{}{}:
		defer func() { <-h.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	view := s.cfg.View()
	if s.cfg.Find == nil || view.Genesis() == nil {
		return nil, nil
	}
	filter := chain.Filter{Workspace: catalog.SystemWorkspace, Kind: catalog.KindChainCheckpoint, Subject: stepSubject}
	end := view.Head().Size
	for r, err := range s.cfg.Find(ctx, filter, h.next, end, false) {
		if err != nil {
			return slices.Clip(h.steps), fmt.Errorf("checkpoints: read the steps: %w", err)
		}
		h.next = r.Sequence + 1
		step, err := recordedStep(&r)
		if err != nil {
			s.cfg.Log.Warn("ignored an invalid step", "entry", r.Sequence, "error", err)
			continue
		}
		// After an election, the previous leader's step may arrive after a newer one.
		if step.Log.Name == view.Origin() && step.Size > sizeOfNewest(h.steps) {
			h.steps = append(h.steps, step)
		}
	}
	h.next = end
	return slices.Clip(h.steps), nil
}

func sizeOfNewest(steps []*checkpoint.Step) uint64 {
	if len(steps) == 0 {
		return 0
	}
	return steps[len(steps)-1].Size
}

// recordedStep returns the step of a chain.checkpoint entry. The state machine doesn't check it, and a bad one would fail
// every later extract. So the voters that the entry names must have signed it, and they sign only what is true.
func recordedStep(r *chain.Record) (*checkpoint.Step, error) {
	e, err := r.Decode()
	if err != nil {
		return nil, err
	}
	if e.Envelope == nil {
		return nil, errors.New("its payload is lost")
	}
	var p checkpointPayload
	if err := json.Unmarshal(e.Envelope.Payload, &p); err != nil {
		return nil, err
	}
	step, err := checkpoint.ParseStep([]byte(p.Step))
	if err != nil {
		return nil, err
	}
	var voters []Voter
	for _, text := range p.Cosigners {
		c, err := fsm.ParseCosigner(text)
		if err != nil {
			return nil, err
		}
		voters = append(voters, Voter{c.NodeID, parseKeys(c.Keys)})
	}
	if !hasLogSignature(step) || !signedByQuorum(step, voters) {
		return nil, errors.New("the log and a quorum of the entry's voters have not signed it")
	}
	return step, nil
}
