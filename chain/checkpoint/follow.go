package checkpoint

import (
	"errors"
	"fmt"
	"slices"
)

// ErrStep is wrapped if a step doesn't lead on from a policy. The policy's keys then remain the last ones that are proven.
var ErrStep = errors.New("a change of keys is not proven")

// Follow verifies a step, and returns the policy with its keys. It returns p itself if the step isn't for p: the step is of
// another log, it is no newer than p, or p doesn't follow steps. The error wraps ErrStep, and ErrSignature or ErrQuorum if
// the step lacks the signatures of p's log and of its VotersGroup.
func (p *Policy) Follow(s *Step) (*Policy, error) {
	if !p.FollowsSteps() || s.Size <= p.Size || len(p.logKeys(s.Log.Name)) == 0 {
		return p, nil
	}
	if s.After > p.Size {
		return nil, fmt.Errorf("checkpoint: %w: the step at size %d is missing before that at size %d", ErrStep, s.After, s.Size)
	}
	cluster := *p
	cluster.Quorum = VotersGroup
	if _, err := cluster.judge(s.Log.Name, "step", s.Verify); err != nil {
		return nil, fmt.Errorf("checkpoint: %w: the step at size %d: %w", ErrStep, s.Size, err)
	}
	return p.Apply(s)
}

// Apply is like Follow, but checks no signature and no size. It is for callers that have other proof of the change.
//
// If p requires more than a majority of its voters, the result allows as many to be missing as p does. If the keys differ,
// the result lists those of p under Retired. The error wraps ErrStep.
func (p *Policy) Apply(s *Step) (*Policy, error) {
	unchanged := sameKeys(p.logKeys(s.Log.Name), []Key{s.Log}) && sameKeys(p.VoterKeys(), slices.Concat(s.Voters...))
	if unchanged {
		next := *p
		next.Size = s.Size
		return &next, nil
	}
	voters, required, err := p.voters()
	if err != nil {
		return nil, err
	}
	threshold := len(s.Voters)/2 + 1
	if required > len(voters)/2+1 {
		mayBeMissing := len(voters) - required
		threshold = max(threshold, len(s.Voters)-mayBeMissing)
	}
	next := p.WithVoters(s.Voters, threshold).withLogKeys(s.Log)
	next.Size = s.Size
	next.Retired = nil
	if _, err := ParsePolicy([]byte(next.String())); err != nil {
		return nil, fmt.Errorf("checkpoint: %w: the new voters can't meet the trust file's requirements: %w", ErrStep, err)
	}
	next.Retired = p.Retired

	before := slices.Concat(p.logKeys(s.Log.Name), voters)
	after := []Key{s.Log}
	for _, keys := range s.Voters {
		after = append(after, keys[0])
	}
	if !sameKeys(before, after) {
		retired := Retired{Size: s.Size, Time: s.Time, Threshold: required, Keys: before}
		next.Retired = append(slices.Clip(p.Retired), retired)
	}
	return next, nil
}

// withLogKeys returns a copy of p in which some keys of one log replace that log's other keys. Its address stays.
func (p *Policy) withLogKeys(keys ...Key) *Policy {
	out := *p
	out.Logs = nil
	for _, l := range p.Logs {
		if l.Key.Name != keys[0].Name {
			out.Logs = append(out.Logs, l)
			continue
		}
		if len(out.logKeys(l.Key.Name)) > 0 {
			continue // it was replaced along with the log's first key
		}
		for _, k := range keys {
			out.Logs = append(out.Logs, PolicyLog{Key: k, URL: l.URL})
		}
	}
	return &out
}

// sameKeys reports whether two lists without duplicates have the same keys, in any order.
func sameKeys(a, b []Key) bool {
	lacks := func(k Key) bool {
		return !slices.ContainsFunc(b, func(other Key) bool { return k.Equal(&other) })
	}
	return len(a) == len(b) && !slices.ContainsFunc(a, lacks)
}
