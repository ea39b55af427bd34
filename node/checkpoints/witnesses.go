package checkpoints

import (
	"context"
	"net/http"
	"sync"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/internal/network/outbound"
)

// panel is the outside witnesses of one policy.
type panel struct {
	policy  *checkpoint.Policy // nil if there are none
	outside []*outside         // in the order of the policy
	// stop ends their goroutines, and is nil before they run. Only Run's goroutine uses it.
	stop context.CancelFunc
}

func (s *Service) newPanel(policy *checkpoint.Policy) *panel {
	p := &panel{policy: policy}
	if policy != nil {
		for _, w := range policy.Witnesses {
			p.outside = append(p.outside, newOutside(w, s.witnessClient(), s.cfg.Consistency))
		}
	}
	return p
}

// witnessClient returns Config.HTTP, or else a client that reports a witness's redirect instead of following it.
func (s *Service) witnessClient() *http.Client {
	if s.cfg.HTTP != nil {
		return s.cfg.HTTP
	}
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &http.Client{Transport: outbound.New(nil), CheckRedirect: stay}
}

// Witnesses returns the policy of the outside witnesses, or nil.
func (s *Service) Witnesses() *checkpoint.Policy { return s.panel.Load().policy }

// seatWitnesses makes sure that the witnesses of the current policy are asked, and no others.
func (s *Service) seatWitnesses(ctx context.Context, wg *sync.WaitGroup) {
	p := s.panel.Load()
	if s.cfg.RenewWitnesses != nil {
		if next := s.cfg.RenewWitnesses(); next != p.policy && CheckWitnesses(next) == nil {
			if p.stop != nil {
				p.stop()
			}
			p = s.newPanel(next)
			s.mu.Lock()
			s.panel.Store(p)
			s.asked = nil
			if s.witnessed != nil && !s.isWitnessed(s.witnessed.Note) {
				s.witnessed = nil
			}
			if s.final != nil { // it may have the new quorum already, and then no witness is asked
				s.take(s.final)
			}
			s.mu.Unlock()
		}
	}
	if p.stop != nil {
		return
	}
	var seated context.Context
	seated, p.stop = context.WithCancel(ctx)
	for _, o := range p.outside {
		wg.Go(func() { o.run(seated, func(f *Final, sig checkpoint.Signature) { s.addWitness(ctx, wg, f, sig) }) })
	}
}
