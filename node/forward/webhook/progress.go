package webhook

import "maps"

// Progress says which messages were delivered. The members share it, so that a new leader continues
// where the previous one stopped. If it lags, messages are repeated.
type Progress struct {
	// Epoch is the chain's. A recovery can reuse sequences, so progress starts again.
	Epoch uint64 `json:"epoch"`
	// Next is the first entry that wasn't searched for requests, or 0 before the first search.
	Next uint64 `json:"next"`
	// Requests has the stage of each request before Next that isn't done.
	Requests map[uint64]stage `json:"requests"`
}

// stage is how far a request's messages are. It only grows.
type stage int

const (
	unknown   stage = iota
	found           // nothing was delivered
	announced       // request.opened was delivered
	done            // request.ended was delivered, or given up
)

func (p Progress) stage(request uint64) stage {
	if s, ok := p.Requests[request]; ok || request >= p.Next {
		return s
	}
	return done
}

// with returns a copy of p in which some requests are at a stage.
func (p Progress) with(s stage, requests ...uint64) Progress {
	all := make(map[uint64]stage)
	maps.Copy(all, p.Requests)
	for _, r := range requests {
		all[r] = s
	}
	p.Requests = all
	return p
}

// merge keeps the furthest stage of each request.
func merge(a, b Progress) Progress {
	switch {
	case a.Epoch > b.Epoch:
		return a
	case a.Epoch < b.Epoch:
		return b
	}
	m := Progress{Epoch: a.Epoch, Next: max(a.Next, b.Next), Requests: make(map[uint64]stage)}
	for _, p := range []Progress{a, b} {
		for r := range p.Requests {
			if s := max(a.stage(r), b.stage(r)); s != done {
				m.Requests[r] = s
			}
		}
	}
	return m
}
