package pipeline

import (
	"maps"
	"sync"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/fsm"
	"github.com/exonode/exonode/gates"
)

// shadows counts, by rule, the verdicts that shadow rules would have changed.
type shadows struct {
	mu     sync.Mutex // guards counts
	counts map[string]uint64
}

// count updates the counts with the result of an event that this node proposed.
func (s *shadows) count(policy *gates.Policy, r *fsm.Result) {
	v := r.Verdict
	decided := r.Status == fsm.Appended || r.Status == fsm.DeniedNow || r.Status == fsm.Escalated
	if !decided || v == nil || v.Request != 0 || v.Permit != 0 {
		return // an event with a request or permit was counted when that was decided
	}
	was := v.Decision
	if v.Emergency != 0 {
		was = chain.Escalate // the policy's decision, which the emergency overrode
	}
	for _, o := range v.Rules {
		if o.Severity != gates.ShadowSeverity || policy.Shadowed(v.Gate, was, o) == was {
			continue
		}
		s.mu.Lock()
		if s.counts == nil {
			s.counts = make(map[string]uint64)
		}
		s.counts[o.ID]++
		s.mu.Unlock()
	}
}

// Shadows returns how many verdicts each shadow rule would have changed, among the events that this
// node proposed as leader. It drops the counts of rules that are no longer shadow rules of the policy.
func (p *Pipeline) Shadows() map[string]uint64 {
	policy := p.cfg.View().Gates().Policy()
	if policy == nil {
		return nil
	}
	p.shadows.mu.Lock()
	defer p.shadows.mu.Unlock()
	now := make(map[string]uint64)
	for i := range policy.Rules {
		if r := &policy.Rules[i]; r.Shadow {
			now[r.ID] = p.shadows.counts[r.ID]
		}
	}
	p.shadows.counts = now
	return maps.Clone(now)
}
