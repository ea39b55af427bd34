package gates

import (
	"fmt"

	"github.com/exonode/exonode/catalog"
)

// Rate returns how often a principal came to a gate in a window of minutes, or, where
// it is "", all did.
func (s State) Rate(principal, gate string, time, window int64) uint64 {
	return s.meter.rate(principal, gate, minuteOf(time), window)
}

// Seen reports whether a principal came to a gate before.
func (s State) Seen(principal, gate string) bool { return s.meter.find(principal, gate) != nil }

// WithKey returns the state with a principal's key registered.
func (s State) WithKey(id, principal string) State {
	s.people.keys = []Key{{ID: id, Principal: principal}}
	return s
}

// WithKeys returns s with keys that nobody has, so that there are n.
func (s State) WithKeys(n int) State {
	var keys []Key
	for i := range n - len(s.people.keys) {
		keys = append(keys, Key{ID: fmt.Sprintf("%016x", i), Principal: fmt.Sprint("p", i/MaxKeysEach)}) // before real ones
	}
	s.people.keys = append(keys, s.people.keys...)
	return s
}

// GenesisPayload returns the payload of governance.genesis for a policy. The policy must
// have passed Check.
func GenesisPayload(p *Policy, hash Hasher) catalog.GovernanceGenesis {
	policy := p.Encode()
	return catalog.GovernanceGenesis{
		PolicyHash:  fmt.Sprintf("%x", hash(policy)),
		Environment: string(p.Environment),
		Policy:      policy,
	}
}

// Satisfies returns an error if the holders of roles could never give an approval. It returns
// nil in an open chain.
func (p people) Satisfies(a *Approval) error {
	if p.Open() {
		return nil
	}
	return p.satisfies(a, func(string) bool { return true })
}

// Count returns the state after a principal's event in the workspace system has reached a gate.
func (s State) Count(principal, gate string, time int64) State {
	s.CountIn(nil, catalog.SystemWorkspace, principal, gate, time)
	return s
}

// FactNames returns the names of the fields that the policy declares or reads for a kind in a workspace, sorted.
func (p *Policy) FactNames(workspace, kind string) []string {
	all := newGuards(p)
	return all.factNames(p, workspace, kind)
}

// Held returns a hold whose filters match an entry, or nil.
func (s State) Held(workspace, source, kind string, time int64) *Hold {
	for i := range s.legalHolds {
		if s.legalHolds[i].Covers(workspace, source, kind, time) {
			return &s.legalHolds[i]
		}
	}
	return nil
}
