package node

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/node/erasure/forecast"
	"github.com/exonode/exonode/node/nodeapi"
)

// This file has what the leader spares although the fold would let it expire, and what the status says about that.

// sweepRoom is the most bytes that the leader gives a sweep's payload.
const sweepRoom = chain.DefaultMaxPayload

// longerPeriod returns a pending request for a policy that keeps some payloads longer, or 0.
func (s *sweeper) longerPeriod(ctx context.Context, state gates.State) (uint64, error) {
	known := make(map[uint64]*gates.Policy)
	for _, r := range state.Requests() {
		amends := r.Kind == catalog.KindGovernanceAmend || r.Kind == catalog.KindGovernanceSupersede
		if !amends || r.Workspace != catalog.SystemWorkspace {
			continue
		}
		policy := s.proposed[r.Sequence]
		if policy == nil {
			var err error
			if policy, err = s.proposedPolicy(ctx, r.Sequence); err != nil {
				return 0, fmt.Errorf("read request %d: %w", r.Sequence, err)
			}
		}
		known[r.Sequence] = policy
	}
	s.proposed = known
	for _, request := range slices.Sorted(maps.Keys(known)) {
		if keepsLonger(known[request], state.Policy()) {
			return request, nil
		}
	}
	return 0, nil
}

func (s *sweeper) proposedPolicy(ctx context.Context, request uint64) (*gates.Policy, error) {
	record, err := s.store.read(ctx).Record(request)
	if err != nil {
		return nil, err
	}
	p, err := fsm.Requested(&record)
	if err != nil {
		return nil, err
	}
	change, err := forecast.ChangeOf(p.Kind, p.Payload)
	if err != nil {
		return nil, err
	}
	policy, err := gates.DecodePolicy([]byte(change.Policy))
	return &policy, err
}

// keepsLonger reports whether one policy keeps any payload longer than another.
func keepsLonger(next, inForce *gates.Policy) bool {
	// An Expiry drops a sweep if a later one covers all that it does. At this clock, no period reaches back beyond 1970.
	sweepOf := func(p *gates.Policy) *chain.Sweep { return &chain.Sweep{Rules: p.Cutoffs(math.MaxInt64)} }
	both := chain.NewExpiry(nil).With(sweepOf(inForce)).With(sweepOf(next))
	return len(both.Sweeps()) > 1
}

// sparing returns a sweep that also spares the later matches of holds. If they don't all fit, it ends before the first
// that doesn't, and s.crowded names the hold with the most.
func (s *sweeper) sparing(ctx context.Context, state gates.State, sweep *chain.Sweep) (*chain.Sweep, error) {
	later, err := s.acts.LaterHeld(ctx, state, sweep.Size)
	if err != nil {
		return nil, err
	}
	wide := later.State.SweepAt(state.Policy(), later.Through, sweep.Clock)
	fitted := fitSweep(wide, sweepRoom)
	s.crowded = ""
	if fitted.Size < sweep.Size {
		longest := func(a, b gates.Hold) int { return a.Listed - b.Listed }
		s.crowded = slices.MaxFunc(later.State.LegalHolds(), longest).ID
	}
	return fitted, nil
}

// fitSweep returns a sweep of at most room bytes, for as many of another sweep's entries as possible.
func fitSweep(sweep *chain.Sweep, room int) *chain.Sweep {
	fitted := *sweep
	fitted.Open = nil
	room -= len(fitted.Encode())
	for i, seq := range sweep.Open {
		room -= len(strconv.FormatUint(seq, 10)) + len(",")
		if room < 0 {
			fitted.Size = seq
			fitted.Open = sweep.Open[:i]
			return &fitted
		}
	}
	return sweep
}

// problems returns what the status says about holds and expiry.
func (s *sweeper) problems(ctx context.Context, state gates.State) (all []nodeapi.KeepingProblem) {
	expires := state.Paced() != 0
	if expires && s.awaited != 0 {
		all = append(all, nodeapi.KeepingProblem{
			Code:    string(health.CodeExpiryWaits),
			Problem: fmt.Sprintf("no payloads expire while request %d is pending, since it would keep some of them longer", s.awaited),
			Remedy:  fmt.Sprintf("Expiry continues once that request takes effect or ends. `exonode request show %d` says what it waits for.", s.awaited),
		})
	}
	if expires && s.crowded != "" {
		all = append(all, nodeapi.KeepingProblem{
			Code: string(health.CodeExpiryWaits), Warning: true, Hold: s.crowded,
			Problem: "newer payloads don't expire, since a legal hold matches more entries than a sweep can list",
			Remedy: "If its filters name a workspace, hold all of that with `exonode hold add --workspace NAME --reason TEXT`. " +
				"Expiry then continues in the other workspaces. Otherwise, expiry waits until the hold is released.",
		})
	}
	if expires && s.failure != nil {
		all = append(all, nodeapi.KeepingProblem{
			Code: string(health.CodeExpiryWaits), Warning: true,
			Problem: "no payloads expire, since the leader can't read the entries that say what must stay",
			Remedy:  "Solve the problems of the archive or the disk. The leader's log has the error.",
		})
	}
	gaps, _ := s.acts.HoldGaps(ctx) // an archive that can't be read has a problem of its own
	for _, id := range slices.Sorted(maps.Keys(gaps)) {
		all = append(all, nodeapi.KeepingProblem{
			Code: string(health.CodeHoldIncomplete), Hold: id,
			Problem: "a legal hold " + string(gaps[id]),
			Remedy:  "Give its filters again, as in `exonode hold add --id ID --person NAME --reason TEXT`.",
		})
	}
	return all
}
